package txn

import (
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/origin"
	"github.com/thunderdb/thunderdb/txn/session"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// This file is for a partial outage, in which a journal may be down although the keys of its requests are available.

// Obstacle says how a partial outage has stopped a request.
type Obstacle uint8

const (
	// NoObstacle means that the request has failed for another reason, or may have committed.
	NoObstacle Obstacle = iota
	// KeyDown means that it has changed nothing, and that one of its keys has no quorum.
	KeyDown
	// JournalDown means that it has changed nothing, and that all its keys have a quorum.
	JournalDown
)

// FindObstacle explains the error of a MultiKeyRequest. It may ask the members.
func (l *Layer) FindObstacle(ctx context.Context, ops []kv.Op, err error) Obstacle {
	if !errors.Is(err, peer.ErrNotSent) {
		return NoObstacle
	}
	var view storage.OutageView
	if down, ok := errors.AsType[*origin.DownError](err); ok {
		view = down.View
	} else {
		view = l.store.Outages.Probe(ctx)
	}
	_, journalRefused := errors.AsType[format.JournalFault](err)
	switch {
	case !view.Partial():
		return NoObstacle
	case slices.ContainsFunc(ops, func(op kv.Op) bool { return !view.Available(op.Key) }):
		return KeyDown
	case journalRefused:
		return JournalDown
	}
	return NoObstacle
}

// CountPerKey records that a command runs per key because of a condition of the cluster, which the log names.
func (l *Layer) CountPerKey(condition string) {
	l.stats.perKey.Add(1)
	if l.logged.Allow(condition) {
		l.cfg.Logger.Warn("some commands on several keys, such as DEL, are atomic only per key while " + condition)
	}
}

// SegmentFailed reports whether a request has changed nothing because a segment of the journal could not be stored.
// Another try uses other segments, which may be on other nodes.
func SegmentFailed(err error) bool {
	return errors.Is(err, peer.ErrNotSent) && errors.Is(err, format.ErrSegmentWrite)
}

// checkHolder fails a plain command instead of letting it wait for a handoff from a journal that is down.
func (b *batch) checkHolder(r *session.Request, item *foreignItem) error {
	if r.Owner().Program == format.MultiKeyProgram && b.l.client.At(item.holder).Down() {
		return format.ErrJournalDown
	}
	return nil
}

// OutageWarnings says which transactions fail although their keys may be available.
func (l *Layer) OutageWarnings() []client.Fault {
	if !l.running() {
		return nil
	}
	what := l.homes.Affected(l.store.Outages.Known())
	if what == "" {
		return nil
	}
	return []client.Fault{{
		Kind:    problemkind.JournalUnavailable,
		State:   client.StateOK,
		Warning: "executor",
		What:    what,
		Do: "Start the members that are down. Meanwhile commands on one key work on available keys, unless such a journal was using them. " +
			"MSET and MGET fail if no other journal can run them, and DEL is then atomic only per key.",
	}}
}
