package txn

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/origin"
	"github.com/thunderdb/thunderdb/txn/session"
)

// A WATCH, its reads and its EXEC are in different batches, and every batch writes a busy key. So a client that keeps
// failing asks for priority, which parks the other writers of its keys until its EXEC has run. That only delays
// requests. The EXEC checks its conditions as usual, so a priority may be lost or bypassed at any time.

const (
	// A priority expires after minPriority plus the time of priorityBatches batches, and at most after maxPriority.
	minPriority     = 20 * time.Millisecond
	maxPriority     = 250 * time.Millisecond
	priorityBatches = 6
	// expiredCooldown is the length of an expired priority's cooldown, as a multiple of its duration.
	expiredCooldown = 9
	// priorityTimeout limits a client's wait for priority.
	priorityTimeout = time.Second

	errNoPriority = kv.Refusal("ERR no priority is available")
)

// Priority is a client's handle on its priority.
type Priority struct {
	l     *Layer
	id    uint64
	group Group
}

// JournalsShareAllReplicas reports whether every member stores every key, so that each journal has a quorum whenever
// any key has one.
func (l *Layer) JournalsShareAllReplicas() bool {
	return l.running() && l.store.Outages.MinFailures() == 0
}

// Prioritize briefly delays the other writers of some stored keys. It returns nil if the executor refuses.
func (l *Layer) Prioritize(ctx context.Context, keys []string) *Priority {
	if !l.running() || l.cfg.Lossy {
		return nil
	}
	var groups Groups
	for _, key := range keys {
		groups.Add(format.GroupOfStored([]byte(key)))
	}
	p := &Priority{l: l, id: rand.Uint64(), group: groups.Common()}
	if p.send(ctx, keys) != nil {
		return nil
	}
	l.store.Node.DoAll(ctx, claim.Diversions(keys, claim.MinDiversion)) // Blind writes would bypass the executor.
	return p
}

// Mark makes a condition identify its request as the one with priority. It adds a version that no entry has.
func (p *Priority) Mark(c *kv.Condition) { c.NoneMatch = append(c.NoneMatch, kv.Version{Node: p.id}) }

// Release ends a priority that no request will use.
func (p *Priority) Release(ctx context.Context) {
	_ = p.send(ctx, nil) // It expires otherwise.
}

func (p *Priority) send(ctx context.Context, keys []string) error {
	var id Encoder
	id.Uint(p.id)
	args := [][]byte{id}
	for _, key := range keys {
		args = append(args, []byte(key))
	}
	ctx, cancel := context.WithTimeout(ctx, priorityTimeout)
	defer cancel()
	_, err := p.l.Do(ctx, Request{Program: format.PriorityProgram, Args: args, Group: p.group, Detour: origin.Fail, ReadOnly: true})
	return err
}

type priorityState uint8

const (
	// priorityGranted lasts for the rest of a batch, so that parked writers run between any two priorities.
	priorityGranted priorityState = iota
	// priorityActive parks other writers.
	priorityActive
	// priorityUsed and priorityExpired are cooldowns. Requests for priority wait in the first, and fail in the second.
	priorityUsed
	priorityExpired
)

// keyPriority is the executor's record of a priority on one key.
type keyPriority struct {
	id    uint64
	state priorityState
	// since and until are the start and the latest end of the state.
	since, until time.Time
	// user is the request that has presented the id, or nil. The priority ends with that request's batch.
	user *session.Request
	// delayed is set once a writer has been parked.
	delayed bool
}

func (p *keyPriority) enter(state priorityState, now time.Time, d time.Duration) {
	p.state = state
	p.since = now
	p.until = now.Add(d)
}

// priorities is indexed by stored key.
type priorities map[string]*keyPriority

// prioritize is format.PriorityProgram. It takes an ID and keys. Without keys, it releases that ID's priority.
func (s system) prioritize(args [][]byte) ([]byte, error) {
	if len(args) == 0 {
		return nil, format.ErrMalformed
	}
	all := s.e.priorities
	id := Decode(args[0]).Uint()
	names := args[1:]
	if len(names) == 0 {
		all.use(id, s.tx)
	}
	for _, name := range names {
		switch p := all[string(name)]; {
		case p == nil, p.id == id:
		case p.state == priorityExpired, time.Since(s.tx.scope.request.Sent) > priorityTimeout/2:
			return nil, errNoPriority
		default:
			return nil, errLocked
		}
	}
	s.prefetch(names)
	for _, name := range names {
		if k := s.tx.key(name); k != nil {
			k.WantClaim = true // so that its writers come to this journal
			k.Pinned = true
		}
	}
	if s.tx.err != nil {
		return nil, s.tx.err
	}
	for _, name := range names {
		all[string(name)] = &keyPriority{id: id, since: s.tx.batch().started}
	}
	return nil, nil
}

func (all priorities) use(id uint64, tx *Tx) {
	for _, p := range all {
		if p.id == id {
			p.user = tx.scope.request
		}
	}
}

// usePriority gives a run in a batch the priority that a key's condition is marked with, if any.
func (tx *Tx) usePriority(key []byte, c *kv.Condition) {
	if b, inBatch := tx.host.(*batch); inBatch {
		if p := b.e.priorities[string(key)]; p != nil && slices.Contains(c.NoneMatch, kv.Version{Node: p.id}) {
			b.e.priorities.use(p.id, tx)
		}
	}
}

// checkWrite returns errLocked if a run must wait before it writes a key. A background run is exempt, because it
// would have to start again.
func (all priorities) checkWrite(tx *Tx, key []byte) error {
	p := all[string(key)]
	exempt := tx.merges != nil || tx.scope.system
	if p == nil || exempt || p.state != priorityActive || p.user == tx.scope.request {
		return nil
	}
	if sent := tx.scope.request.Sent; !sent.IsZero() && p.since.Sub(sent) > maxPriority {
		return nil // Overlapping priorities on different keys could starve a request that writes them all.
	}
	p.delayed = true
	return errLocked
}

// advance changes the states between two batches, and unparks requests when one has ended. The returned channel
// fires when the next call is due.
func (all priorities) advance(sessions *session.Table) <-chan time.Time {
	if len(all) == 0 {
		return nil
	}
	now := time.Now()
	next := maxPriority
	for key, p := range all {
		lasted := min(now.Sub(p.since), maxPriority)
		used := p.state == priorityActive && p.user != nil
		switch {
		case p.state == priorityGranted:
			p.enter(priorityActive, now, min(minPriority+priorityBatches*lasted, maxPriority))
		case !used && now.Before(p.until):
		case p.state != priorityActive, used && !p.delayed:
			delete(all, key)
			sessions.Unpark()
		case used:
			p.enter(priorityUsed, now, lasted)
			sessions.Unpark()
		default:
			p.enter(priorityExpired, now, expiredCooldown*lasted)
			sessions.Unpark()
		}
		next = min(next, p.until.Sub(now))
	}
	return time.After(next)
}
