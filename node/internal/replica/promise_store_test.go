package replica

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// flakyMeta is metadata whose saves can fail.
type flakyMeta struct {
	saved map[string][]byte
	fail  bool
	saves int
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
	m.saved[name] = data
	m.saves++
	return nil
}

// The ceiling is enabled midway. Some ballots are far ahead, and some saves are overtaken by later promises.
func TestEverySavedPromiseSurvivesARestart(t *testing.T) {
	t.Parallel()
	meta, dice := &flakyMeta{saved: map[string][]byte{}}, rand.New(rand.NewPCG(1, 1))
	p, answered := promisedIn(t, meta), map[string]kv.Version{}
	for step := range int64(3000) {
		key, another := fmt.Append(nil, dice.IntN(40)), fmt.Append(nil, dice.IntN(40))
		v, single := at(kv.Reading(100*(step+1))), step < 100 || dice.IntN(4) == 0
		if single && dice.IntN(4) == 0 {
			v.Time += kv.Reading(3000)
		}
		if v.Compare(p.of(key)) < 0 {
			continue
		}
		p.give(key, v, terms{single: single})
		covered := v.Time
		if single {
			covered = 0
		}
		meta.fail = dice.IntN(10) == 0
		if dice.IntN(4) > 0 && p.save(t.Context(), covered, single) == nil {
			answered[string(key)] = v
		}
		if ended := p.of(another); dice.IntN(2) == 0 {
			p.dropIfFulfilled(another, ended)
			delete(answered, string(another))
		} else {
			p.Withdraw(another, ended)
			if answered[string(another)] == ended {
				delete(answered, string(another))
			}
		}
		restarted := promisedIn(t, meta)
		for key, v := range answered {
			if got := restarted.of([]byte(key)); got.Compare(v) < 0 && restarted.ceiling.Load() <= v.Time {
				t.Fatalf("step %d: %v is promised for %s after a restart, want %v", step, got, key, v)
			}
		}
		if dice.IntN(50) == 0 {
			p = restarted
		}
	}
}

func TestCeilingIsSavedOncePerStep(t *testing.T) {
	t.Parallel()
	meta := &flakyMeta{saved: map[string][]byte{}}
	p := promisedIn(t, meta)
	for ms := range 4 * ceilingStep.Milliseconds() {
		v := at(kv.Reading(ms + 1))
		p.give(fmt.Append(nil, ms), v, terms{})
		if err := p.save(t.Context(), v.Time, false); err != nil {
			t.Fatal(err)
		}
	}
	if meta.saves != 4 {
		t.Errorf("%d saves, want 4", meta.saves)
	}
	if err := Reset(t.Context(), meta); err != nil || promisedIn(t, meta).ceiling.Load() != 0 {
		t.Errorf("a reset store has a ceiling: %v", err)
	}
}

// The records are as releases 5c5d0bd and 85f0f7e write them.
func TestPromisesOfOlderReleasesAreHonoredUntilTheyEnd(t *testing.T) {
	t.Parallel()
	const page = "\x01" + "\x00\x00\x00\x00\x00\x00\x00\x07" + "\x00\x00\x00\x00\x00\x00\x00\x01" + "\x01b"
	meta := &flakyMeta{saved: map[string][]byte{"promises": []byte(`[{"key":"YQ==","time":"5","node":"1"}]`), "promisesH": []byte(page)}}
	a, b := []byte("a"), []byte("b")
	for step, want := range [][2]kv.Version{{at(5), at(7)}, {at(5), at(7)}, {at(5), {}}} {
		p := promisedIn(t, meta)
		if got := [2]kv.Version{p.of(a), p.of(b)}; got != want {
			t.Fatalf("start %d: %v are promised, want %v", step, got, want)
		}
		if step == 1 {
			p.dropIfFulfilled(b, at(7))
		}
		p.give([]byte("c"), at(9), terms{single: true})
		if err := p.save(t.Context(), 0, true); err != nil {
			t.Fatal(err)
		}
	}
	for _, bad := range []string{"", "\x02", page[:10], page[:len(page)-1]} {
		meta.saved["promisesA"] = []byte(bad)
		if _, err := loadPromises(t.Context(), meta, time.Now()); !errors.Is(err, kv.ErrCorrupt) {
			t.Errorf("page %q: %v", bad, err)
		}
	}
}

// The later ballot has not raised the ceiling yet when another key's promise rewrites the list.
func TestListKeepsAPromiseThatALaterOneHides(t *testing.T) {
	t.Parallel()
	meta, key := &flakyMeta{saved: map[string][]byte{}}, []byte("k")
	p := promisedIn(t, meta)
	p.give(key, at(5), terms{single: true})
	p.give(key, at(9), terms{})
	p.give([]byte("other"), at(7), terms{single: true})
	if err := p.save(t.Context(), 0, true); err != nil || !promisedIn(t, meta).refuse(key, at(4)) {
		t.Errorf("a restart loses the promise: %v", err)
	}
}
