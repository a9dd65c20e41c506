package work

import (
	"maps"
	"slices"
)

// BytesByClient returns how much the holders of each client keep.
func (p *Pool) BytesByClient() map[Client]int {
	p.mu.Lock()
	holders := slices.Collect(maps.Keys(p.holders))
	p.mu.Unlock()
	bytes := map[Client]int{}
	for _, h := range holders {
		if h.Client != nil {
			bytes[h.Client] += h.Bytes()
		}
	}
	return bytes
}
