package witness

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
)

// testNode is a witness with its store and ring.
type testNode struct {
	*Witness
	t       *testing.T
	storage uint64
	others  []uint64
	idle    bool

	saved     []byte
	written   int
	full      bool
	syncDelay time.Duration
	recovered int64
}

func (n *testNode) Serving() bool    { return !n.idle }
func (n *testNode) Others() []uint64 { return n.others }
func (n *testNode) Replicated() bool { return true }

func (n *testNode) LoadMeta(context.Context, string) ([]byte, error) {
	if n.saved == nil {
		return nil, kv.ErrNotFound
	}
	return n.saved, nil
}

func (n *testNode) SaveMeta(_ context.Context, _ string, data []byte) error {
	if n.full {
		return kv.ErrFull
	}
	n.saved = data
	n.written += len(data)
	return nil
}

func (n *testNode) restart() {
	n.Witness = New(Config{Storage: n.storage, Meta: n, SyncDelay: n.syncDelay, Ring: n, Logger: hclog.NewNullLogger()})
	if err := n.Load(n.t.Context(), n.recovered); err != nil {
		n.t.Fatal(err)
	}
	n.advance()
}

func (n *testNode) advance() {
	if err := n.Advance(n.t.Context()); err != nil && !n.full {
		n.t.Fatal(err)
	}
}

func (n *testNode) restore(snapshot []byte) {
	n.saved = snapshot
	n.restart()
}

// meet exchanges notes with a peer, and checks whether this node finds a rollback.
func (n *testNode) meet(peer *testNode, want error) {
	n.t.Helper()
	peer.Receive("node", n.storage, n.Note(peer.storage))
	if err := n.Receive("peer", peer.storage, peer.Note(n.storage)); !errors.Is(err, want) {
		n.t.Fatalf("got %v, want %v", err, want)
	}
	peer.Receive("node", n.storage, n.Note(peer.storage))
}

// newPair returns two nodes that have met, and a copy of the first one's store from before.
func newPair(t *testing.T) (n, peer *testNode, snapshot []byte) {
	n = &testNode{t: t, storage: 1, others: []uint64{2}}
	peer = &testNode{t: t, storage: 2, others: []uint64{1}}
	n.restart()
	peer.restart()
	snapshot = n.saved
	n.advance()
	n.meet(peer, nil)
	return n, peer, snapshot
}

func TestCrashesAndFullDisksAreNoRollback(t *testing.T) {
	t.Parallel()
	a, b, _ := newPair(t)
	dice := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		switch dice.IntN(5) {
		case 0:
			a, b = b, a
		case 1:
			a.restart()
		case 2:
			a.full = !a.full
		case 3:
			a.advance()
		case 4:
			a.meet(b, nil)
		}
	}
	if runs := len(a.record.History.Runs); runs > 10*usualRuns {
		t.Errorf("the history has grown to %d runs", runs)
	}
}

func TestRollbackOutlastsRestartsOfBothNodes(t *testing.T) {
	t.Parallel()
	n, peer, snapshot := newPair(t)
	n.restore(snapshot)
	for range 3 * usualRuns {
		n.restart()
		peer.Receive("node", n.storage, n.Note(peer.storage)) // The answer is lost.
		peer.advance()
		peer.restart()
	}
	n.meet(peer, ErrRolledBack)
	if report := n.Report(); report.Witness != "peer" || report.Firsthand || report.Accepted {
		t.Errorf("the report is %+v", report)
	}
	n.Save(t.Context(), n)
	n.restart()
	if n.Err() == nil {
		t.Error("a restart has cleared the rollback")
	}
}

func TestResumingAcceptsOnlyThePastLoss(t *testing.T) {
	t.Parallel()
	n, peer, snapshot := newPair(t)
	for range 2 {
		n.restore(snapshot)
		n.meet(peer, ErrRolledBack)
		n.Save(t.Context(), n)
		for _, storage := range []uint64{99, 1} { // It is quarantined, and resumes.
			n.storage = storage
			n.restart()
		}
		n.meet(peer, nil)
		if report := n.Report(); !report.Accepted || !report.Firsthand {
			t.Errorf("the report is %+v", report)
		}
	}
}

func TestMissingRecordIsARollbackUnlessTheStoreWasRecovered(t *testing.T) {
	t.Parallel()
	n, peer, _ := newPair(t)
	n.restore(nil) // The copy is from before an upgrade.
	n.meet(peer, ErrRolledBack)
	n.recovered = 1000 // An earlier release has recovered a store that had lost its metadata.
	n.restore(nil)
	n.meet(peer, nil)
}

func TestIdleCopyDoesNotDiscreditItsOriginal(t *testing.T) {
	t.Parallel()
	original, peer, _ := newPair(t)
	duplicate := &testNode{t: t, storage: original.storage, idle: true}
	duplicate.restore(original.saved)
	duplicate.meet(peer, nil)
	original.meet(peer, nil)
}

func TestServerMayLoseOnlyItsUnsyncedSaves(t *testing.T) {
	t.Parallel()
	for lost, want := range map[int]error{3: nil, 4: ErrRolledBack} {
		synctest.Test(t, func(t *testing.T) {
			n, peer, _ := newPair(t)
			n.syncDelay = 3 * AdvanceEvery
			n.restart()
			synced := n.saved
			for range lost {
				time.Sleep(AdvanceEvery)
				n.advance()
				n.meet(peer, nil)
			}
			n.restore(synced)
			n.meet(peer, want)
		})
	}
}

func TestDiskWritesDoNotGrowWithTheCluster(t *testing.T) {
	t.Parallel()
	for _, size := range []int{90, 1000} {
		n, _, _ := newPair(t)
		for i := range uint64(size) {
			storage := 1<<63 + i
			n.others = append(n.others, storage)
			n.Receive("peer", storage, note{own: position{era: 1 << 41, run: storage, count: 1 << 25}}.String())
		}
		const calls = 110
		for range calls {
			n.advance()
		}
		if each := n.written / calls; each > 5500 || len(n.record.Peers) <= size {
			t.Errorf("%d of %d peers take %d bytes per call", len(n.record.Peers), size, each)
		}
	}
}

func TestRecordOfANewerFormatIsRejected(t *testing.T) {
	t.Parallel()
	w := New(Config{Ring: new(testNode), Meta: &testNode{saved: []byte(`{"format":2}`)}})
	if err := w.Load(t.Context(), 0); !errors.Is(err, feature.ErrTooNew) {
		t.Errorf("got %v, want ErrTooNew", err)
	}
}

func FuzzParseNote(f *testing.F) {
	for _, text := range []string{"", "1.2.3 4.5.6 7.8.z true later", "1.2 0.0.0 0.0.0 false", "-1.0.0 0.0.0 0.0.0 false"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		n, _ := parseNote(text)
		if again, valid := parseNote(n.String()); !valid || again != n {
			t.Errorf("%v is read back as %v", n, again)
		}
	})
}

func TestRemovedMemberIsNoWitnessButAnUnknownOneIs(t *testing.T) {
	t.Parallel()
	n, peer, snapshot := newPair(t)
	n.restore(snapshot)
	n.others = []uint64{3}
	n.advance()
	n.restart()
	n.meet(peer, nil)

	n.restore(snapshot) // This copy has never had the peer as a member.
	n.meet(peer, ErrRolledBack)
}
