package topology

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// founded starts the nodes, of which the first bootstraps a cluster, and waits until all are members.
func (w *world) founded(names ...string) {
	w.t.Helper()
	w.start(names[0], true)
	w.await(1, names[0])
	for _, name := range names[1:] {
		w.start(name, false)
	}
	w.await(len(names), names...)
}

func TestBootstrappingNodeHoldsAllPartitionsAndEmptiesNone(t *testing.T) {
	inWorld(t, func(w *world) {
		k := w.start("n1", true)
		w.await(1, "n1")
		s := k.State()
		if s.Ring.Held(s.Self) != worldPartitions || s.Cluster() == "" || s.Own() != (Progress{1, 1, 1}) || s.Ring.Record().Replicas != 3 {
			t.Errorf("n1 holds %d partitions of %+v with progress %+v; want all, a cluster ID, 3 replicas and all counters at 1",
				s.Ring.Held(s.Self), s.Ring.Record(), s.Own())
		}
		if emptied := w.places["n1"].data.emptied; len(emptied) > 0 {
			t.Errorf("n1 emptied partitions %v, want none", emptied)
		}
	})
}

func TestNodesThatBootstrapTogetherFormOneCluster(t *testing.T) {
	inWorld(t, func(w *world) {
		for _, name := range []string{"n3", "n1", "n2"} {
			w.start(name, true)
		}
		w.await(3, "n1", "n2", "n3")
	})
}

func TestJoinOnlyNodeDoesNotBootstrapAndLogsAdvice(t *testing.T) {
	inWorld(t, func(w *world) {
		logs := new(bytes.Buffer)
		w.logs = logs
		w.change = func(c *Config) { c.FoundingWait = 5 * time.Second }
		k := w.start("n1", false)
		w.pass(10 * time.Second)
		if k.State() != nil {
			t.Error("a node that may only join has bootstrapped a cluster")
		}
		if !strings.Contains(logs.String(), "--bootstrap") {
			t.Errorf("the log is %q, want a mention of --bootstrap", logs)
		}
	})
}

// A silent seed may already belong to a cluster.
func TestBootstrapNeedsAMajorityOfTheSeeds(t *testing.T) {
	t.Parallel()
	self := membership.Node{Name: "n1", Gossip: "a", NodeMeta: membership.NodeMeta{Boot: 1}, Status: membership.Joining}
	nodes := []membership.Node{
		self,
		{Name: "n2", NodeMeta: membership.NodeMeta{Boot: 2}, Status: membership.Joining},
		{Name: "n3", NodeMeta: membership.NodeMeta{Boot: 3}, Status: membership.Down},
		{Name: "n4", NodeMeta: membership.NodeMeta{Boot: 4, Cluster: "red.*"}, Status: membership.Joining},
	}
	seeds := func(boots ...uint64) (out []membership.Seed) {
		for i, boot := range boots {
			out = append(out, membership.Seed{Addr: string(rune('a' + i)), Boot: boot})
		}
		return out
	}
	for name, c := range map[string]struct {
		seeds   []membership.Seed
		joins   bool // The node may not bootstrap.
		foreign []string
		want    string // in the error; "" for none
	}{
		"no seeds":                    {},
		"itself":                      {seeds: seeds(1)},
		"itself, looked for":          {seeds: seeds(1), foreign: []string{"red"}, want: "cluster red expects a member"},
		"a majority":                  {seeds: seeds(1, 2, 0), foreign: []string{"red"}},
		"half":                        {seeds: seeds(1, 0), want: "missing: b."},
		"half, itself not among them": {seeds: seeds(0), want: "missing: a."},
		"a majority with itself":      {seeds: seeds(2, 0)},
		"a minority":                  {seeds: seeds(1, 0, 0), want: "missing: b, c."},
		"one is down":                 {seeds: seeds(1, 3, 0), want: "missing: b, c."},
		"one is on its way elsewhere": {seeds: seeds(1, 4, 0), want: "missing: b, c."},
		"one node at two addresses":   {seeds: seeds(1, 1, 2, 2, 0, 0), want: "missing: e, f."},
		"all, and may not":            {seeds: seeds(1, 2), joins: true, want: "Only to create a new one, set --bootstrap-expect"},
		"silent, and may not":         {seeds: seeds(1, 0), joins: true, want: "Check that the nodes in --join are running"},
	} {
		k := &Keeper{cfg: Config{Name: "n1", Founder: !c.joins}}
		err := k.unfounded(&self, membership.NewView(slices.Clone(nodes), c.foreign...).WithSeeds(c.seeds))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: unfounded = %v, want %q", name, err, c.want)
		}
	}
}

// A store is laid out for a fixed number of partitions.
func TestClusterWithOtherPartitionsIsRefused(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1")
		w.change = func(c *Config) { c.Partitions *= 2 }
		k := w.start("n2", false)
		err := k.Refresh(w.t.Context(), "n1")
		if err == nil || !strings.Contains(err.Error(), "16 partitions, but this node's store has 32") {
			t.Errorf("Refresh = %v, want an error that names both partition counts", err)
		}
		w.pass(20 * time.Second)
		if s := w.state("n1"); k.State() != nil || s.Version() != 1 {
			t.Errorf("n2's state = %+v, n1's ring version = %d; want nil, 1", k.State(), s.Version())
		}
	})
}

// A node that knows a ring but holds no data must not wait forever, because the members may have lost the ring too.
func TestOnlyANonMemberGivesUpWhenAllOthersAreDown(t *testing.T) {
	inWorld(t, func(w *world) {
		w.change = func(c *Config) { c.FoundingWait = 5 * time.Second }
		w.founded("n1", "n2")
		w.change = func(c *Config) { c.FoundingWait, c.Cache = 5*time.Second, true } // so that n3 is not admitted
		late := w.start("n3", false)
		w.pass(time.Minute)
		if late.State() == nil {
			t.Fatal("n3 has not learned the ring")
		}
		w.kill("n1")
		w.pass(time.Minute)
		if err := w.ended("n3"); err != nil {
			t.Errorf("n3's Run = %v while a member is up, want it to keep running", err)
		}
		w.kill("n2")
		w.pass(time.Minute)
		if err := w.ended("n3"); !errors.Is(err, ErrForsaken) {
			t.Errorf("n3's Run = %v, want ErrForsaken", err)
		}
		w.restart("n1")
		w.pass(time.Minute)
		if err := w.ended("n1"); err != nil {
			t.Errorf("the member's Run = %v, want it to keep running", err)
		}
	})
}

func TestFailedBootstrapDoesNotConfirmARingLearnedLater(t *testing.T) {
	inWorld(t, func(w *world) {
		meta := &flaky{Metadata: w.newStore()}
		meta.left.Store(1 << 40)
		k := w.run(&place{name: "n1", meta: meta, data: newShelf(w), storage: 1}, true)
		w.pass(time.Minute)
		meta.left.Store(0)
		w.places["n1"].stop() // so that only the call of learn has an effect
		if err := k.learn(w.t.Context(), &Knowledge{Storage: 2, Records: []ring.Record{record(1, "c", "n1", "n2", "n3")}}); err != nil {
			t.Fatal(err)
		}
		if s := k.State(); s == nil || s.Confirmed {
			t.Errorf("State = %+v, want an unconfirmed ring", s)
		}
	})
}

// Once accepted, a record from which no ring can be built would remain the next version forever.
func TestInvalidRecordIsNeitherProposedNorAccepted(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		s, k := w.state("n1"), w.places["n1"].keeper
		bad := s.Ring.Record()
		bad.Version++
		bad.Members = append(bad.Members, ring.Member{Name: "n4", Storage: w.places["n2"].storage, Weight: 1})
		if err := k.propose(w.t.Context(), s, bad); !errors.Is(err, ring.ErrInvalid) {
			t.Errorf("propose = %v, want ring.ErrInvalid", err)
		}
		in := voteQuestion{Knowledge: k.knowledge(), Version: bad.Version, Ballot: Ballot{Round: 99}, Record: &bad}
		if out, err := w.places["n2"].keeper.answerAccept(w.t.Context(), in); !errors.Is(err, ring.ErrInvalid) {
			t.Errorf("answerAccept = %+v, %v; want ring.ErrInvalid", out.Vote, err)
		}
		w.start("n5", false)
		w.await(4, "n1", "n2", "n3", "n5")
	})
}
