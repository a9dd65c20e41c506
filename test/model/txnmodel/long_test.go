//go:build long

package txnmodel

import "testing"

// TestCombinedFaults runs its searches one at a time to bound memory.
func TestCombinedFaults(t *testing.T) {
	for _, c := range []testCase{
		{name: "two takeovers", scenario: Scenario{Initial: twoStrings, Takeovers: 2, Unknown: 1, WriteBacks: 2,
			Clients: [][]Op{{txn(A|B, A|B), txn(A|B, B)}, {read(A | B)}, {set(A, 50)}},
		}},
		{name: "expiry and takeover", scenario: Scenario{Initial: expiring, Ticks: 1, Takeovers: 1, WriteBacks: 2,
			Clients: [][]Op{{txn(A|B, B), read(A | B)}, {incr(A), get(B)}, {del(B)}},
		}},
		{name: "pages and two takeovers", scenario: Scenario{Initial: tree, Takeovers: 2, Unknown: 1, WriteBacks: 2,
			Clients: [][]Op{{push, rewrite, push, get(A)}},
		}},
		{name: "sweeper and takeover", scenario: Scenario{Initial: expiringTree, Ticks: 1, Takeovers: 1, WriteBacks: 2,
			Clients: [][]Op{{push, get(A)}, {sweep}, {set(A, 50)}},
		}},
		{name: "optional steps and takeover", scenario: Scenario{Initial: twoStrings, Optional: 1, Takeovers: 1, WriteBacks: 1,
			Clients: [][]Op{{txn(A|B, A), txn(A, A)}, {set(B, 50), get(A)}},
		}},
		{name: "frozen keys and takeover", scenario: Scenario{Initial: twoStrings, Takeovers: 1, Unknown: 1, WriteBacks: 2,
			Clients: [][]Op{{wide(txn(A|B, A)), wide(read(A | B))}, {txn(A|B, B), get(A)}, {set(B, 50)}},
		}},
		{name: "retries and two takeovers", scenario: Scenario{Frames: 4, Takeovers: 2, Unknown: 1,
			Clients: [][]Op{{pop(A), txn(A, A)}, {incr(A)}},
		}},
	} {
		t.Run(c.name, c.run)
	}
}
