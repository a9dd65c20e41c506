package attempt

import (
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/quorum"
)

// A version of a key has taken effect if a majority stored it, or if it is the base of one that
// has taken effect. Only such versions are acknowledged or read. A version never takes effect if
// it lies between one that has and that one's base: a majority has promised to refuse it.

// synthetic reports whether no write has a version: it is zero, a flush's tombstone or an eviction
// floor. As a base, it says nothing about whether the versions below it had taken effect.
func synthetic(v kv.Version) bool { return !v.Written() || evict.IsFloor(v) }

// Verdict is what became of an attempt.
type Verdict int

const (
	// Unknown means that the evidence does not suffice.
	Unknown Verdict = iota
	// Applied means that the write took effect.
	Applied
	// NotApplied means that it did not and never will, so that it may be retried.
	NotApplied
)

// Witness is one replica of a key. One that did not answer has only its Storage.
type Witness struct {
	Storage uint64
	Records []Record
	// Span is as in Report. Elapsed is the time from sending the attempt to receiving the report.
	Span, Elapsed time.Duration
	// Flushed says that a flush makes the replica ignore the barrier and all versions below it.
	Flushed bool
}

// Evidence is the recent history of one key, as far as its replicas know it.
type Evidence struct {
	witnesses []Witness
	quorums   quorum.Joint
	versions  []*version // newest first
	byTicket  map[uint64]*version
	// closed says that no majority can have stored a version below the barrier unnoticed.
	closed bool
}

// version merges the replicas' records of one version.
type version struct {
	Record
	stored, offered quorum.Mask
	// certain: it has taken effect. possible: that cannot be ruled out.
	certain, possible bool
	prior             bool // it existed before the attempt was sent
}

// NewEvidence combines the replicas' logs. quorums, whose masks index witnesses, has the majorities
// of every ring that was live since the attempt was sent. barrier is a version that a majority
// stored before the logs were read, and that is above any which the attempt can have. With a zero
// barrier, no verdict is NotApplied.
func NewEvidence(witnesses []Witness, quorums quorum.Joint, barrier kv.Version) *Evidence {
	e := &Evidence{witnesses: witnesses, quorums: quorums, byTicket: map[uint64]*version{}}
	all := map[kv.Version]*version{}
	find := func(v kv.Version) *version {
		if all[v] == nil {
			all[v] = &version{Record: Record{Version: v}}
		}
		return all[v]
	}
	var sealed quorum.Mask // their logs show all that they will ever store below the barrier
	for i, w := range witnesses {
		passed := w.Flushed
		for _, r := range w.Records {
			v := find(r.Version)
			v.add(i, r)
			if base := find(r.Base); r.Age > w.Elapsed {
				v.prior = true
				base.prior = true
			}
			for id := range r.Outcomes {
				e.byTicket[id] = v
			}
			if r.Stored && r.Version.Compare(barrier) >= 0 {
				passed = true
			}
		}
		if passed && w.Span > w.Elapsed && !barrier.IsZero() {
			sealed = sealed.With(i)
		}
	}
	find(barrier).certain = true
	e.closed = !e.anyMajority(^sealed)
	e.versions = slices.SortedFunc(maps.Values(all), func(a, b *version) int { return b.Version.Compare(a.Version) })
	ceiling := barrier // what is above it was skipped, or came after the barrier
	for _, v := range e.versions {
		v.certain = v.certain || quorums.Reached(v.stored)
		missed := synthetic(ceiling) && v.Version.Compare(ceiling) > 0 && v.Version.Compare(barrier) <= 0
		onAllSealed := e.closed && sealed&^v.stored == 0
		if missed && (v.certain || onAllSealed) {
			ceiling = v.Version // the next write found no entry because this one had been purged
		}
		v.possible = v.Version.Compare(ceiling) <= 0 && (v.certain || v.possible || e.anyMajority(v.offered|^sealed))
		if v.Kind.hasBase() {
			base := all[v.Base]
			base.certain = base.certain || v.certain
			base.possible = base.possible || v.possible
			if v.certain && v.possible {
				ceiling = v.Base
			}
		}
	}
	return e
}

func (v *version) add(witness int, r Record) {
	v.offered = v.offered.With(witness)
	if r.Stored {
		v.stored = v.stored.With(witness)
	}
	if r.Kind != Copy {
		r.Ticketed = r.Ticketed || v.Ticketed
		v.Record = r
	}
}

func (e *Evidence) anyMajority(replicas quorum.Mask) bool {
	return slices.ContainsFunc(e.quorums, func(g quorum.Group) bool { return (replicas & g.Of).Count() >= g.Need })
}

// Decide returns what became of an operation that has a ticket, and its result if it was applied.
func (e *Evidence) Decide(op *kv.Op) (Verdict, kv.Result) {
	ticket, _ := TicketOf(op)
	own := e.byTicket[ticket.ID]
	if own != nil && e.tookEffect(own, op, ticket) {
		if result, ok := own.result(op, ticket.ID); ok {
			return Applied, result
		}
		return Unknown, kv.Result{}
	}
	lowest := kv.Version{Time: ticket.Floor}
	if own != nil {
		lowest = own.Version
	}
	// A version without a trace may be this write, or be derived from it.
	if !e.closed || slices.ContainsFunc(e.versions, func(v *version) bool {
		untraced := v.Kind == Copy && !v.prior && !synthetic(v.Version)
		mayBeDerived := untraced && v.Version.Compare(lowest) >= 0
		return v.possible && (v == own || mayBeDerived)
	}) {
		return Unknown, kv.Result{}
	}
	return NotApplied, kv.Result{}
}

// tookEffect reports whether a write is certain, or may count as applied because it was overwritten.
func (e *Evidence) tookEffect(own *version, op *kv.Op, ticket Ticket) bool {
	return own.certain || (own.possible && e.overwritten(own, op, ticket))
}

// overwritten reports whether a plain write can count as applied whether or not a majority stored
// it, because another plain write or a flush replaced it. That must not have completed before this
// write began, which is certain if a majority held nothing newer at some time since. The prepare round
// has shown that for a plain write that shares its entry with dependent ones. For any other, the
// coordinator's quorum read or the replicas' logs may show it.
func (e *Evidence) overwritten(own *version, op *kv.Op, ticket Ticket) bool {
	heldNothingNewer := own.stored
	if at := slices.IndexFunc(e.witnesses, func(w Witness) bool { return w.Storage == own.Version.Node }); at >= 0 {
		heldNothingNewer = heldNothingNewer.With(at)
	}
	wasPrepared := own.Kind == Derived && opkind.Of(op).Plain()
	logsShowLatest := own.Kind == PlainLatest && e.quorums.Reached(heldNothingNewer)
	for _, v := range e.versions {
		isFlush := !v.Version.Written()
		isPlain := v.Kind == Plain || v.Kind == PlainLatest
		isLater := v.certain && v.Version.Compare(own.Version) > 0
		replaces := isLater && (isPlain || isFlush)
		if !replaces {
			continue
		}
		if wasPrepared || logsShowLatest {
			return true
		}
		// A write without a ticket may be an [opkind.Create], which would have skipped the key after this write.
		if own.isAboveMajority(ticket.ID) && (v.Ticketed || isFlush) {
			return true
		}
	}
	return false
}

// Aliases returns versions followed by those that restamping has given to the same content, oldest
// first. A barrier must not make the retry of a compare-and-swap fail.
func (e *Evidence) Aliases(versions ...kv.Version) []kv.Version {
	versions = slices.Clone(versions)
	for _, v := range slices.Backward(e.versions) {
		if v.Kind == Restamp && v.certain && slices.Contains(versions, v.Base) {
			versions = append(versions, v.Version)
		}
	}
	return versions
}
