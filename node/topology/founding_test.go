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

// founded starts nodes of which the first founds a cluster, and waits until
// they are one.
func (w *world) founded(names ...string) {
	w.t.Helper()
	w.start(names[0], true)
	w.await(1, names[0])
	for _, name := range names[1:] {
		w.start(name, false)
	}
	w.await(len(names), names...)
}

func TestFounderHoldsEverything(t *testing.T) {
	inWorld(t, func(w *world) {
		k := w.start("n1", true)
		w.await(1, "n1")
		s := k.State()
		if s.Ring.Held(s.Self) != worldPartitions || s.Cluster() == "" || s.Own() != (Progress{1, 1, 1}) || s.Ring.Record().Replicas != 3 {
			t.Errorf("holds %d partitions of %+v, progress %+v", s.Ring.Held(s.Self), s.Ring.Record(), s.Own())
		}
		if emptied := w.places["n1"].data.emptied; len(emptied) > 0 {
			t.Errorf("it has emptied %v", emptied)
		}
	})
}

func TestFoundersThatStartTogetherAgree(t *testing.T) {
	inWorld(t, func(w *world) {
		for _, name := range []string{"n3", "n1", "n2"} {
			w.start(name, true)
		}
		w.await(3, "n1", "n2", "n3")
	})
}

// Nobody founds who may not, and says soon what is missing.
func TestNobodyFoundsWhoMayNot(t *testing.T) {
	inWorld(t, func(w *world) {
		logs := new(bytes.Buffer)
		w.logs = logs
		w.change = func(c *Config) { c.FoundingWait = 5 * time.Second }
		k := w.start("n1", false)
		w.pass(10 * time.Second)
		if k.State() != nil {
			t.Error("a node that only joins has founded a cluster")
		}
		if !strings.Contains(logs.String(), "--bootstrap") {
			t.Errorf("it says only %q", logs)
		}
	})
}

// The seeds decide whether there may be a cluster: whoever is silent may be in one.
func TestUnfounded(t *testing.T) {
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
		joins   bool // it may not found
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
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

// What a node keeps of its store is made for a number of partitions.
func TestClusterWithOtherPartitionsIsRefused(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1")
		w.change = func(c *Config) { c.Partitions *= 2 }
		k := w.start("n2", false)
		err := k.Refresh(w.t.Context(), "n1")
		if err == nil || !strings.Contains(err.Error(), "16 partitions, but this node's store has 32") {
			t.Errorf("it has learned the ring: %v", err)
		}
		w.pass(20 * time.Second)
		if s := w.state("n1"); k.State() != nil || s.Version() != 1 {
			t.Errorf("it knows %+v, and the member ring %d", k.State(), s.Version())
		}
	})
}

// Who was told of a ring and holds nothing of it does not wait for ever for members
// that may have lost it, too; a member does.
func TestForsaken(t *testing.T) {
	inWorld(t, func(w *world) {
		w.change = func(c *Config) { c.FoundingWait = 5 * time.Second }
		w.founded("n1", "n2")
		w.change = func(c *Config) { c.FoundingWait, c.Cache = 5*time.Second, true } // it is not taken in
		late := w.start("n3", false)
		w.pass(time.Minute)
		if late.State() == nil {
			t.Fatal("it knows no ring")
		}
		w.kill("n1")
		w.pass(time.Minute)
		if err := w.ended("n3"); err != nil {
			t.Errorf("it has ended though a member is up: %v", err)
		}
		w.kill("n2")
		w.pass(time.Minute)
		if err := w.ended("n3"); !errors.Is(err, ErrForsaken) {
			t.Errorf("it has ended with %v", err)
		}
		w.restart("n1")
		w.pass(time.Minute)
		if err := w.ended("n1"); err != nil {
			t.Errorf("a member has ended: %v", err)
		}
	})
}

// Who could not found a cluster has nobody's word for a ring that it hears of
// afterwards.
func TestFounderThatFailedIsNotConfirmed(t *testing.T) {
	inWorld(t, func(w *world) {
		meta := &flaky{Metadata: w.newStore()}
		meta.left.Store(1 << 40)
		k := w.run(&place{name: "n1", meta: meta, data: newShelf(w), storage: 1}, true)
		w.pass(time.Minute)
		meta.left.Store(0)
		w.places["n1"].stop() // so that only what is heard counts
		if err := k.learn(w.t.Context(), &Knowledge{Storage: 2, Records: []ring.Record{record(1, "c", "n1", "n2", "n3")}}); err != nil {
			t.Fatal(err)
		}
		if s := k.State(); s == nil || s.Confirmed {
			t.Errorf("it knows %+v", s)
		}
	})
}

// No record is voted for that no ring can be made of: it would be the next for ever.
func TestRecordsOfNoRing(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		s, k := w.state("n1"), w.places["n1"].keeper
		bad := s.Ring.Record()
		bad.Version++
		bad.Members = append(bad.Members, ring.Member{Name: "n4", Storage: w.places["n2"].storage, Weight: 1})
		if err := k.propose(w.t.Context(), s, bad); !errors.Is(err, ring.ErrInvalid) {
			t.Errorf("proposed: %v", err)
		}
		in := voteQuestion{Knowledge: k.knowledge(), Version: bad.Version, Ballot: Ballot{Round: 99}, Record: &bad}
		if out, err := w.places["n2"].keeper.answerAccept(w.t.Context(), &in); !errors.Is(err, ring.ErrInvalid) {
			t.Errorf("accepted: %+v, %v", out.Vote, err)
		}
		w.start("n5", false)
		w.await(4, "n1", "n2", "n3", "n5")
	})
}
