package txn

import (
	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
)

// This file has the checks of test builds. Callers guard them with invariant.Enabled.

// itemsPerTurn is how many slots, sessions and requests the checker visits per turn of the executor, on average.
const itemsPerTurn = 128

// checker checks an executor's invariants between the turns of its loop. It recomputes the sums after every turn while the
// state is small, and otherwise after a number of turns that is proportional to its size.
type checker struct {
	// previous is the journal's head after the previous turn.
	previous head
	// credit is how many items the turns since the last recomputation have paid for.
	credit int
}

func (k *checker) afterTurn(e *executor) {
	checkHead(&k.previous, &e.journal.head)
	k.previous = e.journal.head

	k.credit += itemsPerTurn
	items := len(e.cache.keys) + len(e.cache.pages) + len(e.clients.sessions)
	for _, s := range e.clients.sessions {
		items += len(s.requests)
	}
	if items > k.credit {
		return
	}
	k.credit = 0
	e.cache.checkKeys()
	e.cache.checkPages()
	e.clients.checkRequests()
}

// checkHead compares two successive states of one executor's head. was is zero before the first turn.
func checkHead(was, now *head) {
	if now.pagesThrough > now.keysThrough || now.keysThrough > now.seq {
		invariant.Violated("pagesThrough <= keysThrough <= seq", "%d, %d, %d", now.pagesThrough, now.keysThrough, now.seq)
	}
	if was.epoch != 0 && now.epoch != was.epoch {
		invariant.Violated("an executor keeps its epoch", "from %d to %d", was.epoch, now.epoch)
	}
	invariant.OnlyRises("the journal's seq", was.seq, now.seq)
	invariant.OnlyRises("the journal's lastWrite", was.lastWrite, now.lastWrite)
	invariant.OnlyRises("the journal's keysThrough", was.keysThrough, now.keysThrough)
	invariant.OnlyRises("the journal's pagesThrough", was.pagesThrough, now.pagesThrough)
}

// checkFence checks the head that a takeover has stored.
func checkFence(j claim.Journal, replaced uint64, h *head) {
	if h.epoch <= replaced || h.epoch <= h.keysThrough {
		invariant.Violated("a takeover raises the epoch above all earlier epochs and commits",
			"journal %d went from epoch %d to %d, and is written back through %d", j, replaced, h.epoch, h.keysThrough)
	}
}

// checkCommit checks a slot's pending state before the commit with the given seq replaces its entry.
func (s *slot) checkCommit(seq uint64) {
	if seq <= s.seq {
		invariant.Violated("a commit raises the seq of a key or page", "%q from %d to %d", s.entry.Key, s.seq, seq)
	}
	if !s.page && s.next.Version.Compare(s.entry.Version) <= 0 {
		invariant.Violated("a commit raises a key's visible version", "%q from %v to %v", s.entry.Key, s.entry.Version, s.next.Version)
	}
}

func (c *cache) checkKeys() {
	for key, s := range c.keys {
		if s.dirty && !s.held() {
			invariant.Violated("a dirty key is claimed", "key %q with seq %d", key, s.seq)
		}
		if s.next != nil {
			invariant.Violated("no slot has a pending write between batches", "key %q", key)
		}
	}
}

func (c *cache) checkPages() {
	var all, dirty int
	for key, s := range c.pages {
		all += s.size()
		if s.dirty {
			dirty += s.size()
		}
		if s.next != nil {
			invariant.Violated("no slot has a pending write between batches", "page %q", key)
		}
	}
	if c.pageBytes != all {
		invariant.Violated("pageBytes is the size of the pages", "it is %d, and they have %d", c.pageBytes, all)
	}
	if c.dirtyBytes != dirty {
		invariant.Violated("dirtyBytes is the size of the dirty pages", "it is %d, and they have %d", c.dirtyBytes, dirty)
	}
}

func (c *clients) checkRequests() {
	inQueue := setOf(c.queue)
	inParked := setOf(c.parked)
	blockedBytes := 0
	for _, s := range c.sessions {
		counted := 0
		for _, r := range s.requests {
			blockedBytes += r.lease.Bytes()
			if r.counted {
				counted++
			}
			if r.parked != inParked[r] {
				invariant.Violated("a request is parked if it is in the parked list, and only then",
					"request %d (%s) of %s has parked=%t", r.id, r.program, s.member, r.parked)
			}
			inBackground := r.aside != nil && !r.aside.landed
			willRun := inQueue[r] || r.parked || r.waits() || inBackground
			if !willRun {
				invariant.Violated("an undecided request is queued, parked, blocked or in the background",
					"request %d (%s) of %s", r.id, r.program, s.member)
			}
		}
		if s.queued != counted {
			invariant.Violated("session.queued is the number of counted requests", "it is %d for %s, which has %d", s.queued, s.member, counted)
		}
	}
	if c.blockedBytes != blockedBytes {
		invariant.Violated("blockedBytes is the size of the waiters' leases", "it is %d, and they have %d", c.blockedBytes, blockedBytes)
	}
}

func setOf(requests []*request) map[*request]bool {
	set := make(map[*request]bool, len(requests))
	for _, r := range requests {
		set[r] = true
	}
	return set
}
