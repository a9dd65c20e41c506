package txn

import (
	"github.com/thunderdb/thunderdb/internal/pubqueue"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/session"
)

// This file passes the Pub/Sub messages of commits to package pubqueue, at an executor and at a key's coordinator.

// Publish sets the messages that are queued if the run commits. It ignores a publication without an ID.
func (tx *Tx) Publish(p pubqueue.Publication) {
	if p.HasID() {
		tx.publication = p
	}
}

// MarkAttached says that the run publishes messages which its origin has sent along.
func (tx *Tx) MarkAttached() { tx.attached = true }

// pendingPublication is the messages of a run that is part of an attempt.
type pendingPublication struct {
	pubqueue.Publication
	request *session.Request // All parts of a sequence have the same one.
}

func (b *batch) includePublication(tx *Tx, r *session.Request) {
	if tx.publication.HasID() {
		b.publications = append(b.publications, pendingPublication{tx.publication, r})
	}
}

// publish queues the messages of a successful attempt. A request that has only keyspace events leaves them to its origin.
// So does a sequence with attached messages that has written nothing. Its result is not logged, so a successor may run it
// again, and would send them twice.
func (b *batch) publish() {
	publishes := map[*session.Request]bool{}
	for _, p := range b.publications {
		if !pubqueue.OnlyEvents(p.Messages) {
			publishes[p.request] = true
		}
	}
	for i := range b.outcomes {
		if o := &b.outcomes[i]; o.attached && !o.wrote {
			delete(publishes, o.request)
		}
	}
	var due []pubqueue.Publication
	for _, p := range b.publications {
		if publishes[p.request] {
			due = append(due, p.Publication)
		}
	}
	if len(due) > 0 {
		b.l.cfg.Publications.Send(due...)
	}
}

// Publications returns Config.Publications.
func (l *Layer) Publications() *pubqueue.Queue { return l.cfg.Publications }

// Updated queues the messages of a function that this node has applied as its key's coordinator. The key is still locked.
func (l *Layer) Updated(change *kv.Change, answer []byte) {
	if p := l.cfg.PublicationOf(change, answer); p.HasID() {
		l.cfg.Publications.Send(p)
	}
}
