package replica

import (
	"context"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/kv"
)

// The store's metadata holds a ceiling, which is above the ballots of nearly all promises, and a
// list of the other promises. After a restart the ceiling becomes a floor; see floor.go.
const (
	ceilingName     = "ceiling"
	promiseListName = "promises"
	// ceilingStep is how far a new ceiling is above the ballot that needs it. A larger step saves
	// fsyncs, but a restarted replica then refuses more of the writes that it has missed.
	ceilingStep = 250 * time.Millisecond
	// On a slow store the step grows to savesPerStep times the duration of a save, up to maxCeilingStep. Otherwise
	// a new ceiling would be outdated once it is saved, and every prepare would wait for a save.
	savesPerStep   = 5
	maxCeilingStep = 1500 * time.Millisecond
)

// savedPromise is a promise in the list.
type savedPromise struct {
	Key  []byte `json:"key"`
	Time uint64 `json:"time,string"`
	Node uint64 `json:"node,string"`
}

// loadPromises returns the ceiling and the listed promises of an earlier process.
func loadPromises(ctx context.Context, meta kv.Metadata, now time.Time) (*Promises, error) {
	p := &Promises{meta: meta, byKey: map[string]promise{}}
	if meta == nil {
		return p, nil
	}
	var ceiling uint64
	if _, err := kv.LoadJSON(ctx, meta, ceilingName, "the promise ceiling", &ceiling); err != nil {
		return nil, err
	}
	var list []savedPromise
	if _, err := kv.LoadJSON(ctx, meta, promiseListName, "the promises", &list); err != nil {
		return nil, err
	}
	paged, err := loadPages(ctx, meta)
	if err != nil {
		return nil, err
	}
	for _, s := range append(list, paged...) {
		if v := (kv.Version{Time: s.Time, Node: s.Node}); v.Compare(p.byKey[string(s.Key)].version) >= 0 {
			p.byKey[string(s.Key)] = promise{version: v, under: v, given: now, single: true}
		}
	}
	p.ceiling.Store(ceiling)
	p.listed = len(list) > 0
	p.paged = len(paged) > 0
	return p, nil
}

// save makes the promises given so far durable. covered is the highest ballot time that the ceiling must cover.
// single is true if some promises must be saved individually, in the list. Concurrent calls share a write, and
// most calls need none.
func (p *Promises) save(ctx context.Context, covered uint64, single bool) error {
	if p.meta == nil || (!single && covered < p.ceiling.Load()) {
		return nil
	}
	wanted := p.given()
	p.saving.Lock()
	defer p.saving.Unlock()
	if covered > 0 && covered >= p.ceiling.Load() {
		step := min(max(ceilingStep, savesPerStep*p.saveTime), maxCeilingStep)
		ceiling := covered + kv.Reading(step.Milliseconds())
		began := time.Now()
		if err := kv.SaveJSON(ctx, p.meta, ceilingName, "the promise ceiling", ceiling); err != nil {
			return err
		}
		p.saveTime = time.Since(began)
		if invariant.Enabled {
			invariant.OnlyRises("the promise ceiling", p.ceiling.Load(), ceiling)
		}
		p.ceiling.Store(ceiling)
	}
	needsList := single || p.listed || p.paged
	if p.saved >= wanted || !needsList {
		return nil
	}
	return p.saveList(ctx)
}

func (p *Promises) given() uint64 {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.number
}

// saveList replaces the list with the open promises that the ceiling does not cover.
func (p *Promises) saveList(ctx context.Context) error {
	list := []savedPromise{}
	p.mu.RLock()
	number := p.number
	for key, made := range p.byKey {
		if made.single {
			list = append(list, savedPromise{Key: []byte(key), Time: made.version.Time, Node: made.version.Node})
		}
	}
	p.mu.RUnlock()
	p.listed = true
	if err := kv.SaveJSON(ctx, p.meta, promiseListName, "the promises", list); err != nil {
		return err
	}
	p.saved = number
	p.listed = len(list) > 0
	p.paged = p.paged && clearPages(ctx, p.meta) != nil // after a failure, the next save tries again
	return nil
}

// resetPromises removes all saved promises.
func resetPromises(ctx context.Context, meta kv.Metadata) error {
	return errors.Join(meta.SaveMeta(ctx, promiseListName, []byte("[]")), meta.SaveMeta(ctx, ceilingName, []byte("0")), clearPages(ctx, meta))
}
