//go:build long

package journals

import "testing"

// TestCombinedFaults runs its searches one at a time to bound memory.
func TestCombinedFaults(t *testing.T) {
	for _, c := range []testCase{
		{name: "keys and takeovers of both journals", scenario: Scenario{Journals: 2, Moves: 1, Takeovers: []uint8{1, 0},
			Ops: []Op{update(1, X|Y), {Home: 0, Reads: X, Writes: Y}, set(X)},
		}},
		{name: "keys and three journals", scenario: Scenario{Journals: 3, Moves: 3,
			Ops: []Op{update(1, X|Y), update(2, X|Y), read(0, X|Y)},
		}},
		{name: "tree and two takeovers", scenario: Scenario{Journals: 2, Moves: 2, Takeovers: []uint8{1, 1}, LateWrites: 1, Impatient: true,
			Ops: []Op{update(1, Tree), then(put(0, Tree)), then(update(1, Tree))},
		}},
		{name: "stub, tree and three journals", scenario: Scenario{Journals: 3, Moves: 2, Takeovers: []uint8{2},
			Ops: []Op{update(1, X|Tree), update(2, X|Tree), then(Op{Home: 0, Reads: X | Tree, Writes: Tree})},
		}},
		{name: "waiters at three journals", scenario: Scenario{Journals: 3, Moves: 2,
			Ops: []Op{pop(1, X|Y), pop(2, Y), then(pop(0, X)), push(2, X|Y)},
		}},
		{name: "waiters and takeovers", scenario: Scenario{Journals: 2, Moves: 1, Takeovers: []uint8{1, 0}, Impatient: true,
			Ops: []Op{pop(1, X), then(pop(0, X)), push(1, X)},
		}},
		{name: "waiters and an expiring pause", scenario: Scenario{Journals: 3, Moves: 2, Expiries: 1,
			Ops: []Op{pop(1, X), then(pop(1, X)), then(push(2, X)), backUp(X)},
		}},
		{name: "backup of three journals", scenario: Scenario{Journals: 3, Moves: 1, Takeovers: []uint8{2}, Expiries: 1,
			Ops: []Op{update(1, X|Tree), then(update(2, X|Y)), backUp(X | Y | Tree)},
		}},
	} {
		t.Run(c.name, c.run)
	}
}
