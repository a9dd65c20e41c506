package membership

import (
	"errors"
	"reflect"
	"sync"
	"testing"
)

// drawer is a PeerStore in memory.
type drawer struct {
	mu   sync.Mutex // guards what follows
	data []byte
	err  error
}

func (d *drawer) Load() ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.data, d.err
}

func (d *drawer) Save(data []byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.data = data
	return d.err
}

func known(d *drawer) func(*Config) { return func(c *Config) { c.Known = d } }

func TestLoadKnownReturnsTheValidPeersOfTheLastSave(t *testing.T) {
	t.Parallel()
	d := new(drawer)
	if got, _, err := loadKnown(d); err != nil || len(got) != 0 {
		t.Errorf("loadKnown of an empty store = %v, %v; want no peers and no error", got, err)
	}
	for _, peers := range [][]knownPeer{
		{{"a", "10.0.0.1:7946"}, {"b", "bad"}, {"c", "[::1]:1"}},
		{{"a", "10.0.0.1:7946"}, {"b", "a:b:c"}},
	} {
		if err := saveKnown(d, peers, savedHeader{}); err != nil {
			t.Fatal(err)
		}
	}
	got, _, err := loadKnown(d)
	if want := map[string]string{"a": "10.0.0.1:7946"}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("loadKnown = %v, %v; want %v", got, err, want)
	}
	d.err = errors.New("no store")
	if _, _, err := loadKnown(d); !errors.Is(err, d.err) {
		t.Errorf("loadKnown of a failing store = %v, want %v", err, d.err)
	}
}

func TestCorruptKnownPeersAreIgnoredAndRewritten(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		d := &drawer{data: []byte(`[{"name": "a", "gos`)}
		a := lab.start(t, "a", nil)
		b := lab.start(t, "b", edits(seeds(a.Addr()), known(d)))
		seeAll(t, a, b)
		untilKnown(t, d, a)
	})
}

func TestRestartedNodeRejoinsThroughItsSavedPeers(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		d := new(drawer)
		a := lab.start(t, "a", of("red"))
		b := lab.start(t, "b", edits(of("red"), known(d), seeds(a.Addr())))
		seeAll(t, a, b)
		untilKnown(t, d, a)
		// Nothing else may lead to a, and a must not look for b.
		b.leave()
		a.wait(t, "b to be forgotten", func(v *View) bool { return len(v.Nodes()) == 1 })
		b = lab.start(t, "b", edits(of("red"), known(d)))
		seeAll(t, a, b)
	})
}

func untilKnown(t *testing.T, d *drawer, a *testNode) {
	t.Helper()
	until(t, "a to be remembered", func() bool {
		saved, _, err := loadKnown(d)
		return err == nil && saved["a"] == a.Addr()
	})
}
