package journals

import (
	"errors"
	"testing"
)

func update(home uint8, os Objects) Op { return Op{Home: home, Reads: os, Writes: os} }
func put(home uint8, os Objects) Op    { return Op{Home: home, Writes: os} }
func read(home uint8, os Objects) Op   { return Op{Home: home, Reads: os} }
func push(home uint8, k Objects) Op    { return Op{Kind: Push, Home: home, Reads: k, Writes: k} }
func pop(home uint8, ks Objects) Op    { return Op{Kind: Pop, Home: home, Reads: ks, Writes: ks} }
func get(home uint8, k Objects) Op     { return Op{Kind: Get, Home: home, Reads: k} }
func set(k Objects) Op                 { return Op{Kind: Set, Writes: k} }
func backUp(os Objects) Op             { return Op{Kind: Backup, Reads: os} }

func then(op Op) Op {
	op.Follows = true
	return op
}

type fails map[Weakness]Violation

// A testCase is a scenario that the sound protocol passes and each listed weakness fails.
type testCase struct {
	name     string
	scenario Scenario
	fails    fails
}

var cases = []testCase{
	{"write skew", Scenario{Journals: 2, Moves: 1, Releases: true,
		Ops: []Op{{Home: 0, Reads: X, Writes: Y}, {Home: 1, Reads: Y, Writes: X}, set(X), then(get(1, Y))},
	}, fails{AdoptForeignClaims: NotSerializable, ReadForeignClaims: NotSerializable}},
	{"key handoff", Scenario{Journals: 2, Moves: 3, LateWrites: 1,
		Ops: []Op{update(0, X), then(update(1, X)), update(0, X)},
	}, fails{ReuseHandedClaim: NotSerializable, BlindHandoff: LostWrite, HandOffOrphans: NotSerializable, ClaimWithoutJournal: LostWrite}},
	{"key handoff and takeover", Scenario{Journals: 2, Moves: 2, Takeovers: []uint8{1}, Timeouts: 1, LateWrites: 1,
		Ops: []Op{update(1, X), update(0, X)},
	}, fails{MoveWithoutEpoch: CommittedTwice, RetryElsewhere: CommittedTwice}},
	{"peeks and handoffs", Scenario{Journals: 2, Moves: 3, Peeks: true, Releases: true,
		Ops: []Op{update(0, X), update(1, X), then(read(0, X))},
	}, fails{PeekAtClaims: NotSerializable}},
	{"detours", Scenario{Journals: 2, Moves: 1, Detours: 2, Timeouts: 1, Releases: true,
		Ops: []Op{put(0, X|Y), read(0, X|Y)},
	}, fails{DetourAfterSending: CommittedTwice}},
	{"detour and backup", Scenario{Journals: 2, Moves: 1, Detours: 1,
		Ops: []Op{put(0, X|Y), backUp(X | Y)},
	}, fails{NoPause: NotSerializable}},
	{"opposite handoffs", Scenario{Journals: 3, Moves: 3,
		Ops: []Op{update(1, X|Y), update(2, X|Y)},
	}, nil},
	{"tree handoff", Scenario{Journals: 2, Moves: 2, LateWrites: 1, Impatient: true,
		Ops: []Op{update(1, Tree), then(update(0, Tree)), update(1, Tree)},
	}, fails{
		IgnoreHeader: NotSerializable, ReuseHandedTree: NotSerializable, HeaderBeforePages: NotSerializable, KeepPages: NotSerializable,
		PagesWithHeader: NotSerializable, CacheForeignHeader: Stuck, BlindPageWrites: LostWrite,
	}},
	{"tree handoff and takeover", Scenario{Journals: 2, Moves: 2, Takeovers: []uint8{1},
		Ops: []Op{update(1, Tree), then(update(0, Tree)), then(update(1, Tree)), read(1, Tree)},
	}, fails{ParkHandoffs: Stuck, IgnoreDiffBase: NotSerializable, HeaderDuringReplay: NotSerializable, KeepReplayedPages: NotSerializable}},
	{"overwritten page", Scenario{Journals: 2, Moves: 2, Takeovers: []uint8{0},
		Ops: []Op{put(1, Tree), then(put(0, Tree)), then(read(1, Tree))},
	}, fails{SeqPerJournal: LostWrite}},
	{"stub and tree", Scenario{Journals: 2, Moves: 2, Takeovers: []uint8{1}, Releases: true,
		Ops: []Op{update(1, X|Tree), update(0, X|Tree), set(X)},
	}, nil},
	{"waiters", Scenario{Journals: 3, Moves: 2,
		Ops: []Op{pop(1, X), then(pop(2, X)), then(push(0, X))},
	}, fails{
		LeaveWaiters: Overtaken, IgnoreTickets: Overtaken, ParkAfterAnswer: Overtaken,
		AnswerBeforeWrite: Overtaken, TicketsPerJournal: Overtaken,
	}},
	{"waiters and rival receivers", Scenario{Journals: 3, Moves: 2,
		Ops: []Op{pop(1, X), then(pop(2, X)), push(0, X)},
	}, fails{GrantWhileParked: Overtaken}},
	{"waiters on two keys", Scenario{Journals: 2, Moves: 1,
		Ops: []Op{pop(1, X|Y), then(pop(1, Y)), then(pop(0, X)), push(1, X|Y)},
	}, fails{SplitWaiterKeys: Overtaken}},
	{"waiters and takeover", Scenario{Journals: 2, Moves: 1, Takeovers: []uint8{1}, Timeouts: 1, Impatient: true,
		Ops: []Op{pop(1, X), then(pop(0, X)), then(push(0, X))},
	}, nil},
	{"waiters and backup", Scenario{Journals: 2, Moves: 1,
		Ops: []Op{pop(1, X), then(pop(1, X)), then(push(0, X)), backUp(X)},
	}, fails{MovePausedWaiters: Overtaken}},
	{"backup", Scenario{Journals: 2, Moves: 1, Expiries: 1, Releases: true,
		Ops: []Op{put(1, X|Y), backUp(X | Y)},
	}, fails{
		NoPause: NotSerializable, NoFinalCheck: NotSerializable, PauseWithDirtyKeys: NotSerializable,
		PauseDuringRelease: NotSerializable, ResumeOnOldRead: NotSerializable,
	}},
	{"backup and takeover", Scenario{Journals: 2, Moves: 1, Takeovers: []uint8{1},
		Ops: []Op{put(1, X|Tree), backUp(X | Tree)},
	}, fails{RegisterBeforeFence: NotSerializable, PauseWithoutEpoch: NotSerializable}},
	{"backup and a new journal", Scenario{Journals: 2, Moves: 1, Takeovers: []uint8{2},
		Ops: []Op{put(2, X|Y), backUp(X | Y)},
	}, fails{NoPause: NotSerializable, SkipRegister: NotSerializable}},
}

func (c testCase) run(t *testing.T) {
	states, err := Check(c.scenario)
	t.Logf("%d states", states)
	if err != nil {
		t.Fatal(err)
	}
	for weakness, want := range c.fails {
		t.Run(string(weakness), func(t *testing.T) {
			sc := c.scenario
			sc.Weakness = weakness
			states, err := Check(sc)
			t.Logf("%d states; %v", states, err)
			if !errors.Is(err, want) {
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
}

func TestProtocol(t *testing.T) {
	t.Parallel()
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			c.run(t)
		})
	}
}
