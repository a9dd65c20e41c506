package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/kv"
)

// Promises are saved in a few pages of the store's metadata. A save rewrites one page: the one with
// the fewest open promises, usually none, plus the new promises. So it does not rewrite those that
// failed writers have left. An ended promise stays until its page is reused, which is harmless.
//
// A page is a format byte, and for each promise its version (16 bytes), the key's length (uvarint)
// and the key. Until feature.PromisePages is enabled, all promises go into one JSON list, which
// older builds can read after a rollback.
const (
	promisePages    = 8
	promiseFormat   = 1
	promiseListName = "promises"
)

func pageName(page int) string { return promiseListName + string(rune('A'+page)) }

// savedPromise is a promise in the store.
type savedPromise struct {
	Key  []byte `json:"key"`
	Time uint64 `json:"time,string"`
	Node uint64 `json:"node,string"`
}

// unpaged is the page of a promise that is in none yet.
const unpaged = -1

// loadPromises returns what an earlier process has promised.
func loadPromises(ctx context.Context, meta kv.Metadata, now time.Time) (*Promises, error) {
	p := &Promises{meta: meta, byKey: map[string]promise{}}
	for page := unpaged; page < promisePages && meta != nil; page++ {
		saved, err := loadPage(ctx, meta, page)
		if err != nil {
			return nil, err
		}
		p.listed = p.listed || page == unpaged && len(saved) > 0
		for _, s := range saved {
			if v := (kv.Version{Time: s.Time, Node: s.Node}); v.Compare(p.byKey[string(s.Key)].version) >= 0 {
				p.byKey[string(s.Key)] = promise{version: v, under: v, given: now, page: page}
			}
		}
	}
	return p, nil
}

func loadPage(ctx context.Context, meta kv.Metadata, page int) (saved []savedPromise, err error) {
	if page == unpaged {
		_, err = kv.LoadJSON(ctx, meta, promiseListName, "the promises", &saved)
		return saved, err
	}
	data, err := meta.LoadMeta(ctx, pageName(page))
	if err == nil {
		saved, err = parsePage(data)
	}
	if err != nil && !errors.Is(err, kv.ErrNotFound) {
		return nil, fmt.Errorf("load the promises: %w", err)
	}
	return saved, nil
}

func parsePage(data []byte) (saved []savedPromise, err error) {
	truncated := fmt.Errorf("%w: a page is truncated", kv.ErrCorrupt)
	if len(data) == 0 {
		return nil, truncated
	}
	if err := feature.CheckFormat(int(data[0]), promiseFormat); err != nil {
		return nil, err
	}
	for data = data[1:]; len(data) > 0; {
		size, n := binary.Uvarint(data[min(16, len(data)):])
		if n <= 0 || size > uint64(len(data)-16-n) {
			return nil, truncated
		}
		rest := data[16+n:]
		saved = append(saved, savedPromise{Key: rest[:size], Time: binary.BigEndian.Uint64(data), Node: binary.BigEndian.Uint64(data[8:])})
		data = rest[size:]
	}
	return saved, nil
}

// save returns once all earlier promises are durable. Concurrent calls share a write.
func (p *Promises) save(ctx context.Context) error {
	if p.meta == nil {
		return nil
	}
	wanted := p.given()
	p.saving.Lock()
	defer p.saving.Unlock()
	if p.saved >= wanted {
		return nil
	}
	number, write := p.given(), p.saveList
	if p.paged != nil && p.paged() {
		write = p.savePage
	}
	if err := write(ctx); err != nil {
		return err
	}
	p.saved = number
	return nil
}

func (p *Promises) given() uint64 {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.number
}

func (p *Promises) saveList(ctx context.Context) error {
	p.mu.RLock()
	all := make([]savedPromise, 0, len(p.byKey))
	for key, made := range p.byKey {
		all = append(all, savedPromise{Key: []byte(key), Time: made.version.Time, Node: made.version.Node})
	}
	p.mu.RUnlock()
	p.listed = true
	return kv.SaveJSON(ctx, p.meta, promiseListName, "the promises", all)
}

func (p *Promises) savePage(ctx context.Context) error {
	data := p.fillPage()
	err := p.meta.SaveMeta(ctx, pageName(p.page), data)
	if p.dirty = err != nil; err != nil {
		return fmt.Errorf("save the promises: %w", err)
	}
	if p.listed { // if this fails, the next save tries again
		p.listed = p.meta.SaveMeta(ctx, promiseListName, []byte("[]")) != nil
	}
	return nil
}

// fillPage chooses p.page, assigns the new promises to it, and returns its content.
func (p *Promises) fillPage() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.dirty {
		var open [promisePages]int
		for _, made := range p.byKey {
			if made.page != unpaged {
				open[made.page]++
			}
		}
		p.page = slices.Index(open[:], slices.Min(open[:]))
	}
	data := append(make([]byte, 0, 1024), promiseFormat)
	for key, made := range p.byKey {
		if made.page == unpaged || made.page == p.page {
			made.page = p.page
			p.byKey[key] = made
			data = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(data, made.version.Time), made.version.Node)
			data = append(binary.AppendUvarint(data, uint64(len(key))), key...)
		}
	}
	return data
}

// resetPromises removes all saved promises.
func resetPromises(ctx context.Context, meta kv.Metadata) error {
	err := meta.SaveMeta(ctx, promiseListName, []byte("[]"))
	for page := 0; page < promisePages && err == nil; page++ {
		err = meta.SaveMeta(ctx, pageName(page), []byte{promiseFormat})
	}
	return err
}
