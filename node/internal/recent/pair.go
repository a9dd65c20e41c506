package recent

import (
	"context"

	"github.com/thunderdb/thunderdb/kv"
)

// Side is one replica in a comparison. The zero value is a replica that can only be walked.
type Side struct {
	Name string
	// Source is set for the local replica, and Ask for a remote one.
	Source *Source
	Ask    AskFunc

	filter func(page []kv.Entry, partition int) []kv.Entry // It may be nil.
}

// Replica is a replica whose recent entries can be compared. A wrapper of a replica must forward its method.
type Replica interface{ Recent() Side }

// SideOf returns the side of a [Replica], or the zero Side for any other replica.
func SideOf(replica any) Side {
	if r, ok := replica.(Replica); ok {
		return r.Recent()
	}
	return Side{}
}

// Filtered returns a side whose listings pass through a filter. The proof does not.
func (s Side) Filtered(filter func(page []kv.Entry, partition int) []kv.Entry) Side {
	outer := s
	outer.filter = func(page []kv.Entry, partition int) []kv.Entry { return filter(s.apply(page, partition), partition) }
	return outer
}

func (s Side) apply(page []kv.Entry, partition int) []kv.Entry {
	if s.filter == nil {
		return page
	}
	return s.filter(page, partition)
}

// maxListed is the most buckets for which List saves more than its encoding costs.
const maxListed = 4

// Lists reports whether List is available and worthwhile for some buckets.
func (s Side) Lists(set Buckets) bool { return s.Ask != nil && set.Len() <= maxListed }

// List returns a page of a walk without values. The remote replica leaves out the other buckets.
func (s Side) List(ctx context.Context, partition int, from []byte, set Buckets) (page []kv.Entry, next []byte, err error) {
	reply, err := s.Ask(ctx, Request{List: &listRequest{Partition: partition, Buckets: set, From: from}})
	return s.apply(entriesIn(set, reply.Page), partition), reply.Next, err
}

// Pair is the local replica and a remote one. It is not safe for concurrent use.
type Pair struct {
	local, remote Side
	swapped       bool // The remote replica is A.
}

// NewPair returns nil unless one side is local, the other is remote, and both can find their recent entries.
func NewPair(a, b Side) *Pair {
	switch {
	case a.Source != nil && b.Ask != nil:
		return &Pair{local: a, remote: b}
	case b.Source != nil && a.Ask != nil:
		return &Pair{local: b, remote: a, swapped: true}
	}
	return nil
}

// A walk passes about this many entries, or bytes, in the time of one lookup.
const (
	entriesPerLookup = 4
	bytesPerLookup   = 8 << 10
)

// smallWalk is the cost up to which a walk is not worth coordinating.
const smallWalk = 512

// walkCost estimates the cost of walking a partition, in lookups.
func (p *Pair) walkCost(partition int) int {
	held, _ := p.local.Source.cfg.Summaries.Summary(partition)
	return int(held.Entries/entriesPerLookup + held.Bytes/bytesPerLookup)
}

// Large reports whether a walk of a partition should use [Pair.TakeTurn].
func (p *Pair) Large(partition int) bool { return p.walkCost(partition) > smallWalk }
