package replica

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

// flakyMeta is metadata whose saves can fail.
type flakyMeta struct {
	saved map[string][]byte
	fail  bool
	last  int // bytes
}

func (m *flakyMeta) LoadMeta(_ context.Context, name string) ([]byte, error) {
	if data, ok := m.saved[name]; ok {
		return data, nil
	}
	return nil, kv.ErrNotFound
}

func (m *flakyMeta) SaveMeta(_ context.Context, name string, data []byte) error {
	if m.fail {
		return kv.ErrUnavailable
	}
	m.saved[name], m.last = data, len(data)
	return nil
}

// The format changes from the list to pages midway.
func TestEverySavedPromiseSurvivesARestart(t *testing.T) {
	t.Parallel()
	meta, dice := &flakyMeta{saved: map[string][]byte{}}, rand.New(rand.NewPCG(1, 1))
	p := promisedIn(t, meta)
	for step := range uint64(2000) {
		p.paged = func() bool { return step > 100 }
		key, another := fmt.Append(nil, dice.IntN(40)), fmt.Append(nil, dice.IntN(40))
		p.give(key, at(step+1))
		if dice.IntN(2) == 0 {
			p.withdraw(another, p.of(another))
		} else {
			p.met(another, p.of(another))
		}
		if meta.fail = dice.IntN(10) == 0; p.save(t.Context()) != nil {
			continue
		}
		restarted := promisedIn(t, meta)
		for key, made := range p.byKey {
			if got := restarted.of([]byte(key)); got.Compare(made.version) < 0 {
				t.Fatalf("step %d: %v is promised for %s after a restart, want %v", step, got, key, made.version)
			}
		}
		if dice.IntN(50) == 0 {
			p = restarted
		}
	}
}

func TestSaveDoesNotRewriteAbandonedPromises(t *testing.T) {
	t.Parallel()
	meta := &flakyMeta{saved: map[string][]byte{}}
	p := promisedIn(t, meta)
	p.paged = func() bool { return true }
	for _, count := range []int{1000, 1} {
		for i := range count {
			p.give(fmt.Append(nil, count, i), at(1))
		}
		if err := p.save(t.Context()); err != nil || meta.last > 32*count {
			t.Errorf("%d bytes for %d new promises: %v", meta.last, count, err)
		}
	}
}
