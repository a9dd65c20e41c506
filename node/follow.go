package node

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/topology"
)

// How a key is changed again without asking for promises (CASPaxos: Rystsov, 2018, the
// one-round-trip optimization; docs/design/replication.md):
//
//   - A majority holds version v, which this node has stamped. So that majority takes
//     nothing below the version right behind v, for there is nothing in between: it is as
//     if it had promised that one, and told that it holds v.
//   - Nobody else stamps with the version right behind v, and this node does so once.

// lastWrite is the last write under a lock that depended on what its key held, and that was
// acknowledged. Its version says which key that was.
type lastWrite struct {
	version kv.Version
	under   *topology.State
	follows int // see ballot
}

const (
	// maxFollows is how many changes in a row need no promises. Each has a Version.Node of
	// its own, and stores in memory have numbers for 256 of them.
	maxFollows = 7
	// followWithin is for how long they may go on: the time in their stamps is that of the
	// first, and clients are told when a value was written.
	followWithin = time.Second
)

// follow returns the ballot right behind the last write of a key, which is locked. ok is false
// where there is none.
func (n *Node) follow(ctx context.Context, s *topology.State, key []byte) (b ballot, ok bool) {
	last := &n.locks.last[stripeOf(key)]
	was := *last
	if was.under != s || was.follows == maxFollows || n.now().Sub(was.version.Wall()) > followWithin {
		return ballot{}, false
	}
	var held [1]kv.Result
	n.replica.Recall(ctx, []kv.Op{{Verb: kv.Get, Entry: kv.Entry{Key: key}}}, held[:])
	e := &held[0].Entry
	if held[0].Err != nil || e.Version != was.version || e.Deleted && e.Expires != 0 {
		return ballot{}, false // it is another key, was written since, or has expired by one clock
	}
	*last = lastWrite{} // whatever comes of it, the stamp is used
	to, err := topology.ReplicasOf(s, s.Ring.Partition(key), 0, n.id)
	b = ballot{to: to, stamp: kv.Version{Time: was.version.Time, Node: was.version.Node + 1}, old: *e, follows: was.follows + 1}
	b.old.Key = key
	return b, err == nil && b.stamp.Node != 0
}

// remember keeps in mind that a majority holds what was applied under a ballot.
func (n *Node) remember(s *topology.State, key []byte, b *ballot) {
	n.locks.last[stripeOf(key)] = lastWrite{version: b.stamp, under: s, follows: b.follows}
}
