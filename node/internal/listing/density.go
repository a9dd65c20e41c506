package listing

import (
	"encoding/binary"
	"math"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/hashicorp/golang-lru/simplelru"

	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
)

// An unsorted page of a large store ends within a few partitions, so whatever the replicas of other partitions return
// is discarded. Each round therefore notes how full its partitions were, and the next asks only for a span of as many
// as it needs. A wrong estimate affects only speed; see unsorted.go.

// density is what the recent rounds of a listing have found. Each round counts twice as much as the one before.
type density struct {
	partitions float64
	entries    float64 // It includes those that are not shown, such as tombstones.
	shown      float64
	keyBytes   float64 // of the shown entries, with their overhead
	valueBytes float64
}

// add counts an entry of the latest round.
func (d *density) add(e *peer.ScanEntry, isShown bool) {
	d.entries++
	if isShown {
		d.shown++
		d.keyBytes += float64(len(e.Key) + replica.EntryOverhead)
		d.valueBytes += float64(e.Size)
	}
}

// nextRound returns the density to which the entries of another round can be added. That round has left some partitions behind.
func (d *density) nextRound(partitions int) density {
	return density{
		partitions: d.partitions/2 + float64(partitions),
		entries:    d.entries / 2,
		shown:      d.shown / 2,
		keyBytes:   d.keyBytes / 2,
		valueBytes: d.valueBytes / 2,
	}
}

// need is what a round is to find.
type need struct {
	entries, bytes int // They would fill the page.
	withValues     bool
	// examined is how many entries each member may examine, and share is the part of all partitions that it holds.
	examined int
	share    float64
}

// span returns how many partitions a round should ask for, but at most all. It is all if nothing is known.
func (d *density) span(n need, all int) int {
	if d.entries == 0 {
		return all
	}
	// Within one partition, the entries so far are all that is known of it.
	partitionsFor := func(amount, found float64) float64 { return amount * max(1, d.partitions) / found }

	// A few more keys cost less than another round, so the span has a margin of two standard deviations.
	entries := float64(n.entries)
	span := math.Ceil(partitionsFor(entries+2*math.Sqrt(entries), d.shown))
	// But the values beyond the page's limit would be sent again for the next page.
	const fill = 0.85
	bytes := d.keyBytes
	if n.withValues {
		bytes += d.valueBytes
	}
	span = min(span, math.Floor(partitionsFor(fill*float64(n.bytes), bytes)))
	// Among many tombstones, the members' limits end the round before it has filled the page.
	eachMember := math.Floor(partitionsFor(float64(n.examined), d.entries))
	span = min(span, 2*eachMember/n.share)
	return int(min(max(1, span), float64(all)))
}

// maxDensities limits the listings whose density a node remembers.
const maxDensities = 1024

// densities has the densities of the listings that have recently taken more than one round. The zero value is empty,
// and it is safe for concurrent use.
type densities struct {
	mu        sync.Mutex // It guards byListing.
	byListing *simplelru.LRU
}

// fingerprint identifies the entries that a listing selects.
func (l *listing) fingerprint() uint64 {
	text := binary.AppendVarint(nil, l.Since)
	if l.Expiring {
		text = append(text, 1)
	}
	for _, r := range l.ranges {
		text = append(text, r.Start...)
		text = append(text, r.End...)
	}
	return xxhash.Sum64(text)
}

// of returns the density of a listing, or the zero value.
func (ds *densities) of(fingerprint uint64) density {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	found, _ := ds.cache().Get(fingerprint)
	d, _ := found.(density)
	return d
}

func (ds *densities) set(fingerprint uint64, d density) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.cache().Add(fingerprint, d)
}

func (ds *densities) forget(fingerprint uint64) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.cache().Remove(fingerprint)
}

func (ds *densities) cache() *simplelru.LRU {
	if ds.byListing == nil {
		ds.byListing, _ = simplelru.NewLRU(maxDensities, nil) // It fails only for a size below 1.
	}
	return ds.byListing
}
