package txnmodel

import (
	"fmt"
	"slices"
)

// A serialization is the outcome of one serial order that explains the replies so far.
type serialization struct {
	values  values
	applied [maxClients]bool // whether the client's pending operation has taken effect
	results [maxClients]values
}

// A history is reduced to its pending operations and all its serializations, so executions that
// clients cannot tell apart share a state. It is strictly serializable if it has any.
type history struct {
	clock          uint8
	pending        [maxClients]Op
	isPending      [maxClients]bool
	serializations []serialization
}

type historyID uint16

type eventKind uint8

const (
	invoked eventKind = iota
	returned
	ticked
)

type event struct {
	after  historyID
	kind   eventKind
	client uint8
	op     Op
	result values
}

// histories interns histories and memoizes their transitions.
type histories struct {
	all  []history
	ids  map[string]historyID
	next map[event]historyID
}

func newHistories(initial values) *histories {
	hs := &histories{ids: map[string]historyID{}, next: map[event]historyID{}}
	hs.intern(history{serializations: []serialization{{values: initial}}})
	return hs
}

// record appends e to the history of s.
func (hs *histories) record(s *state, e event) {
	e.after = s.history
	id, ok := hs.next[e]
	if !ok {
		id = hs.intern(hs.all[e.after].with(e))
		hs.next[e] = id
	}
	s.history = id
}

func (hs *histories) intern(h history) historyID {
	var parts []string
	for _, z := range h.serializations {
		parts = append(parts, fmt.Sprint(z))
	}
	slices.Sort(parts)
	key := fmt.Sprint(h.clock, h.pending, h.isPending, parts)
	id, ok := hs.ids[key]
	if !ok {
		id = historyID(len(hs.all))
		if int(id) != len(hs.all) {
			panic("txnmodel: too many histories")
		}
		hs.ids[key] = id
		hs.all = append(hs.all, h)
	}
	return id
}

func (h history) with(e event) history {
	c := e.client
	old := h.serializations
	h.serializations = nil
	switch e.kind {
	case invoked:
		h.pending[c] = e.op
		h.isPending[c] = true
	case returned:
		h.pending[c] = Op{}
		h.isPending[c] = false
	case ticked:
		h.clock++
	}
	for _, z := range old {
		if e.kind == returned {
			if !z.applied[c] || z.results[c] != e.result {
				continue
			}
			z.applied[c] = false
			z.results[c] = values{}
		}
		h.add(z)
	}
	return h
}

// add adds z and everything that follows from it by applying pending operations in any order.
func (h *history) add(z serialization) {
	z.values = z.values.at(h.clock)
	if slices.Contains(h.serializations, z) {
		return
	}
	h.serializations = append(h.serializations, z)
	for c, op := range h.pending {
		if h.isPending[c] && !z.applied[c] {
			next := z
			next.values, next.results[c], _ = op.apply(z.values)
			next.applied[c] = true
			h.add(next)
		}
	}
}

// allows reports whether some serialization ends with the given values.
func (h *history) allows(vs values) bool {
	return slices.ContainsFunc(h.serializations, func(z serialization) bool { return z.values == vs })
}
