package txnmodel

import (
	"errors"
	"testing"
)

func str(n uint8) Value { return Value{Type: String, N: n} }

func set(k Keys, n uint8) Op { return Op{Kind: Set, Writes: k, Value: str(n)} }
func del(k Keys) Op          { return Op{Kind: Set, Writes: k} }
func get(k Keys) Op          { return Op{Kind: Get, Reads: k} }
func incr(k Keys) Op         { return Op{Kind: Incr, Reads: k, Writes: k} }
func pop(k Keys) Op          { return Op{Kind: Pop, Reads: k, Writes: k} }
func read(ks Keys) Op        { return Op{Kind: Txn, Reads: ks} }

func txn(reads, writes Keys) Op { return Op{Kind: Txn, Reads: reads, Writes: writes, Value: str(7)} }

// overRange makes an operation find the keys that it reads by a scan.
func overRange(op Op) Op {
	op.Range = op.Reads
	return op
}

func long(op Op) Op {
	op.Long = true
	return op
}

func wide(op Op) Op {
	op.Long, op.Wide = true, true
	return op
}

var (
	push    = Op{Kind: Push, Reads: A, Writes: A}
	rewrite = Op{Kind: Rewrite, Reads: A, Writes: A}
	flush   = Op{Kind: Flush, Writes: A | B}
	sweep   = Op{Kind: Sweep, Reads: A}

	twoStrings   = values{str(1), str(2)}
	expiring     = values{{Type: String, N: 1, Expiry: 1}, str(2)}
	tree         = values{{Type: Tree}}
	expiringTree = values{{Type: Tree, Expiry: 1}}
)

// A testCase is a scenario that the sound protocol passes and each listed weakness fails.
type testCase struct {
	name     string
	scenario Scenario
	fails    map[Weakness]Violation
}

var cases = []testCase{
	{"claims", Scenario{Initial: twoStrings, WriteBacks: 1,
		Clients: [][]Op{{txn(A|B, A|B), txn(A|B, B)}, {set(A, 50), get(B)}},
	}, map[Weakness]Violation{TrustNewClaims: NotSerializable, TrustOldClaims: NotSerializable, BlindKeyWriteBack: LostWrite}},
	{"read set", Scenario{Initial: twoStrings, WriteBacks: 1,
		Clients: [][]Op{{txn(A|B, B)}, {incr(A), get(B), incr(B)}},
	}, map[Weakness]Violation{ValidateBeforeClaim: NotSerializable}},
	{"absent keys", Scenario{Initial: values{{}, str(2)},
		Clients: [][]Op{{read(A | B)}, {set(A, 50), del(B), set(B, 60), del(A)}},
	}, map[Weakness]Violation{IgnoreTombstones: NotSerializable}},
	{"peeks", Scenario{Initial: twoStrings, Peeks: 2,
		Clients: [][]Op{{read(A | B)}, {set(A, 50)}, {set(B, 60), get(A)}},
	}, map[Weakness]Violation{TrustPeeks: NotSerializable, KeepPeeks: NotSerializable}},
	{"peeks of rivals", Scenario{Initial: twoStrings, Peeks: 1, Takeovers: 1, WriteBacks: 1,
		Clients: [][]Op{{txn(A, A), txn(A, B)}, {set(A, 50)}},
	}, nil},
	{"peek after a purge", Scenario{Peeks: 2, WriteBacks: 1,
		Clients: [][]Op{{txn(A|B, A)}, {set(A, 50), {Kind: Set, Writes: A, Value: Removed}}},
	}, map[Weakness]Violation{IgnoreMissedPurges: LostWrite}},
	{"peek after a flush", Scenario{Initial: values{{}, str(2)}, Peeks: 2, WriteBacks: 1,
		Clients: [][]Op{{txn(A|B, A), read(A | B)}, {set(A, 50), flush}},
	}, map[Weakness]Violation{IgnoreMissedPurges: LostWrite}},
	{"peek after an early expiry", Scenario{Initial: expiring, Peeks: 2, Ticks: 1,
		Clients: [][]Op{{txn(A, B)}, {get(A), get(B)}},
	}, map[Weakness]Violation{ConfirmByVersion: NotSerializable}},
	{"release", Scenario{Initial: twoStrings, WriteBacks: 3,
		Clients: [][]Op{{txn(A, A), txn(A, A), txn(B, B)}, {get(A)}},
	}, map[Weakness]Violation{ReuseReleasedClaim: LostWrite, ReadDuringRelease: LostWrite, TruncateEarly: LostWrite}},
	{"takeover", Scenario{Initial: twoStrings, Takeovers: 1, WriteBacks: 1,
		Clients: [][]Op{{txn(A, A), txn(A, A)}, {read(A), read(A)}},
	}, map[Weakness]Violation{
		NoCommitEpoch: LostWrite, NoReadOnlyEpoch: NotSerializable,
		NoTakeoverWriteBack: LostWrite, ReleaseEveryRecord: LostWrite,
	}},
	{"rival executors", Scenario{Initial: twoStrings, Takeovers: 1, WriteBacks: 1,
		Clients: [][]Op{{txn(A|B, A)}, {txn(A|B, A|B)}, {set(B, 50)}},
	}, map[Weakness]Violation{ClaimByLogicalVersion: LostWrite, ReplaceNewerClaims: LostWrite}},
	{"late release", Scenario{Initial: twoStrings, Takeovers: 1, WriteBacks: 2,
		Clients: [][]Op{{txn(A, A), txn(B, B), txn(A, A)}},
	}, map[Weakness]Violation{InheritClaims: LostWrite}},
	{"expiry", Scenario{Initial: expiring, Ticks: 1, WriteBacks: 1,
		Clients: [][]Op{{txn(A, B), txn(A, A)}, {get(A), get(B)}},
	}, map[Weakness]Violation{NoExpiryCheck: NotSerializable, ClaimsExpire: LostWrite}},
	{"pages", Scenario{Initial: tree, WriteBacks: 3,
		Clients: [][]Op{{rewrite, push, rewrite}},
	}, map[Weakness]Violation{TruncateEarly: TornTree}},
	{"late page writes", Scenario{Initial: tree, WriteBacks: 3,
		Clients: [][]Op{{rewrite, rewrite, txn(B, B)}},
	}, map[Weakness]Violation{BlindPageWriteBack: TornTree}},
	{"page replay", Scenario{Initial: tree, Takeovers: 1, WriteBacks: 2,
		Clients: [][]Op{{push, push, get(A)}},
	}, map[Weakness]Violation{IgnoreDiffBase: NotSerializable}},
	{"stale pages", Scenario{Initial: tree, Takeovers: 1, WriteBacks: 2,
		Clients: [][]Op{{rewrite}, {get(A), get(A)}},
	}, map[Weakness]Violation{NoReadOnlyEpoch: NotSerializable}},
	{"read during release", Scenario{Initial: twoStrings, WriteBacks: 2,
		Clients: [][]Op{{txn(A, A), get(A)}},
	}, map[Weakness]Violation{ReadDuringRelease: NotSerializable}},
	{"sweeper", Scenario{Initial: expiringTree, Ticks: 1, Takeovers: 1, WriteBacks: 1,
		Clients: [][]Op{{push}, {sweep}, {set(A, 50)}},
	}, nil},
	{"freed pages", Scenario{Initial: tree, WriteBacks: 3,
		Clients: [][]Op{{rewrite, set(A, 50), sweep, txn(B, B)}},
	}, map[Weakness]Violation{DeleteWithoutSeq: LeakedPage}},
	{"background writes", Scenario{Initial: twoStrings, WriteBacks: 1,
		Clients: [][]Op{{long(txn(A|B, A))}, {txn(A, A), set(B, 50)}},
	}, map[Weakness]Violation{MergeChangedKeys: NotSerializable}},
	{"background reads", Scenario{Initial: twoStrings, WriteBacks: 1,
		Clients: [][]Op{{long(read(A | B)), long(read(A))}, {txn(A|B, A|B), set(A, 50)}},
	}, map[Weakness]Violation{TrustBackgroundReads: NotSerializable}},
	{"background read of a tree", Scenario{Initial: tree, WriteBacks: 2, Takeovers: 1,
		Clients: [][]Op{{long(read(A))}, {push, long(read(A))}},
	}, map[Weakness]Violation{NoPageSnapshot: NotSerializable, NoReadOnlyEpoch: NotSerializable}},
	{"background write of a tree", Scenario{Initial: tree, WriteBacks: 1,
		Clients: [][]Op{{long(rewrite)}, {rewrite}},
	}, map[Weakness]Violation{MergeChangedTrees: NotSerializable}},
	{"frozen keys", Scenario{Initial: twoStrings, WriteBacks: 1,
		Clients: [][]Op{{wide(txn(A|B, A))}, {set(B, 50), get(A)}, {txn(A, A)}},
	}, map[Weakness]Violation{ReadFrozenKeys: NotSerializable, FreezeWithOldValues: NotSerializable, FreezeChangedKeys: NotSerializable}},
	{"blind writes of frozen keys", Scenario{Initial: values{{}, str(2)}, WriteBacks: 1,
		Clients: [][]Op{{wide(txn(A|B, A))}, {set(B, 50), del(A)}},
	}, map[Weakness]Violation{MergeUnderNewClaims: LostWrite}},
	{"wide reads", Scenario{Initial: twoStrings, WriteBacks: 1,
		Clients: [][]Op{{wide(read(A | B))}, {txn(A|B, A|B), set(A, 50), set(B, 60)}},
	}, map[Weakness]Violation{TrustFrozenClaims: NotSerializable, FreezeChangedKeys: NotSerializable}},
	{"freeze and takeover", Scenario{Initial: expiring, Ticks: 1, Takeovers: 1,
		Clients: [][]Op{{wide(txn(A|B, B))}, {get(A), incr(B)}},
	}, map[Weakness]Violation{FreezeChangedKeys: NotSerializable, FreezeWithOldTime: NotSerializable}},
	{"frozen tree", Scenario{Initial: tree, WriteBacks: 1,
		Clients: [][]Op{{wide(rewrite)}, {rewrite, get(A)}},
	}, nil},
	{"deletion of a range", Scenario{Initial: values{{}, str(2)}, WriteBacks: 1,
		Clients: [][]Op{{overRange(pop(A | B))}, {set(A, 50), get(B)}},
	}, map[Weakness]Violation{NoSecondScan: NotSerializable}},
	{"tombstones in a range", Scenario{Initial: values{{}, str(2)},
		Clients: [][]Op{{overRange(read(A | B))}, {set(A, 50), set(B, 60), set(B, 70), del(A)}},
	}, map[Weakness]Violation{IgnoreTombstonesInRange: NotSerializable}},
	{"flush of a range", Scenario{Initial: values{{}, str(2)},
		Clients: [][]Op{{overRange(read(A | B))}, {set(A, 50), set(B, 60), flush}},
	}, map[Weakness]Violation{IgnoreFlushesInRange: NotSerializable}},
	{"deletion in flight in a range", Scenario{Initial: twoStrings,
		Clients: [][]Op{{overRange(read(A | B)), get(A)}, {del(A)}},
	}, map[Weakness]Violation{TrustOneTombstone: LostWrite}},
	{"claims in a range", Scenario{Initial: values{{}, str(2)}, Takeovers: 1, WriteBacks: 1,
		Clients: [][]Op{{txn(B, A), overRange(read(A | B))}, {overRange(pop(A | B))}},
	}, map[Weakness]Violation{SkipClaimedKeys: NotSerializable}},
	{"write into a range", Scenario{Initial: values{{}, str(2)}, WriteBacks: 1,
		Clients: [][]Op{{overRange(txn(A|B, A)), get(A)}, {incr(A)}},
	}, map[Weakness]Violation{TrustUsedKeysInRange: NotSerializable}},
	{"expiry in a range", Scenario{Initial: expiring, Ticks: 1, WriteBacks: 1,
		Clients: [][]Op{{overRange(pop(A | B))}, {get(A), set(A, 50), get(B)}},
	}, map[Weakness]Violation{NoSecondScan: NotSerializable}},
	{"wide range", Scenario{Initial: values{{}, str(2)}, WriteBacks: 1,
		Clients: [][]Op{{wide(overRange(pop(A | B)))}, {set(A, 50), get(B)}, {txn(B, A)}},
	}, map[Weakness]Violation{NoSecondScan: NotSerializable, SkipClaimedKeys: NotSerializable}},
	{"write into a wide range", Scenario{Initial: values{{}, str(2)}, WriteBacks: 1,
		Clients: [][]Op{{wide(overRange(txn(A|B, A))), get(A)}, {incr(A)}},
	}, map[Weakness]Violation{TrustUsedKeysInRange: NotSerializable}},
	{"optional steps", Scenario{Initial: twoStrings, Optional: 2, WriteBacks: 2,
		Clients: [][]Op{{txn(A|B, A), txn(A, B)}, {set(A, 50), get(B)}},
	}, map[Weakness]Violation{TrustOldClaims: NotSerializable}},
	{"optional steps of rivals", Scenario{Initial: twoStrings, Optional: 1, Takeovers: 1, WriteBacks: 1,
		Clients: [][]Op{{txn(A, A), txn(A, A)}},
	}, map[Weakness]Violation{ClaimByLogicalVersion: LostWrite}},
	{"retries", Scenario{Initial: twoStrings, Frames: 2, Takeovers: 1, Unknown: 1,
		Clients: [][]Op{{txn(A, A)}, {txn(B, B)}},
	}, map[Weakness]Violation{
		ResultsNotLogged: NotExactlyOnce, ResultsNotCarried: NotExactlyOnce,
		NoSessionToken: NotExactlyOnce, NoFrameNumber: NotExactlyOnce,
	}},
	{"retries that wrote nothing", Scenario{Frames: 3, Takeovers: 1,
		Clients: [][]Op{{pop(A)}, {set(A, 50)}},
	}, map[Weakness]Violation{AcceptEarlierReply: NotExactlyOnce, StoreNoWriteResults: NotExactlyOnce}},
}

func (c testCase) run(t *testing.T) {
	r, err := Check(c.scenario)
	t.Logf("%d states", r.States)
	if err != nil {
		t.Fatal(err)
	}
	if r.Finished == 0 {
		t.Error("no execution completes every operation")
	}
	for weakness, want := range c.fails {
		t.Run(string(weakness), func(t *testing.T) {
			sc := c.scenario
			sc.Weakness = weakness
			r, err := Check(sc)
			t.Logf("%d states; %v", r.States, err)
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
