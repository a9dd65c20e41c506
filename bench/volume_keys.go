package main

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
)

// pageSize is the number of names in a sorted page.
const pageSize = 1000

// unusedKeys hands out each key at most once, so that no request finds its key cached by an earlier one.
// The order is random, and the same for each build.
type unusedKeys struct {
	single  keyPool
	folders keyPool // Take folderSize keys at a time.
	pages   keyPool // Take pageSize keys at a time.
}

func newUnusedKeys(sorted []string) *unusedKeys {
	rnd := rand.New(rand.NewPCG(1, 2))
	shuffled := func(keys []string, unit int) []string {
		units := slices.Collect(slices.Chunk(keys, unit))
		rnd.Shuffle(len(units), func(i, j int) { units[i], units[j] = units[j], units[i] })
		return slices.Concat(units...)
	}
	all := shuffled(sorted, pageSize) // This spreads each pool over the whole store.
	tenth := len(all) / pageSize / 10 * pageSize
	return &unusedKeys{
		pages:   keyPool{keys: all[:2*tenth]},
		folders: keyPool{keys: shuffled(all[2*tenth:3*tenth], folderSize)},
		single:  keyPool{keys: shuffled(all[3*tenth:], 1)},
	}
}

// keyPool is safe for concurrent use.
type keyPool struct {
	keys  []string
	taken atomic.Int64
}

// use calls do with the next keys.
func (p *keyPool) use(count int, do func(keys []string) error) error {
	end := int(p.taken.Add(int64(count)))
	if end > len(p.keys) {
		return errors.New("no uncached keys are left; raise --documents, or lower --time or --rounds")
	}
	return do(p.keys[end-count : end])
}
