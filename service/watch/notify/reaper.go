package notify

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/internal/store/storescan"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	reapKeys      = 512 // at once
	reapTimeout   = 10 * time.Second
	maxTimerBytes = 8 << 20
	// Scans take one part in scanOneIn of the time, not counting the reaps that they cause.
	scanOneIn = 5

	// In milliseconds:
	retryAfter = 1000
	// backupDelay is how long the other replicas leave a key to its coordinator.
	backupDelay = 3000
	// maxAhead is how far a reap, which cannot be undone, may be ahead of a majority of the clocks.
	maxAhead = 3000
)

// expiry is when a key expires, or when to look at it again.
type expiry struct {
	at int64
	// fields is the expiry time of a hash that ends with its last field, and otherwise 0. A tombstone does not show it.
	fields int64
}

// reaper replaces the expired entries of this node's store, so that their expiries are reported. A reap does
// nothing if another write has come first, so timers may be early, repeated, or set on several replicas.
type reaper struct {
	*Bus
	task      *task.Task
	ops       []kv.Op
	fields    []int64 // of each operation's expiry
	scanner   storescan.Scanner
	look      lookahead
	partition int    // The next scans start at this partition.
	unpin     func() // set while there is a backlog, whose tombstones must not be purged
}

// Stored implements node.NotificationLayer.
func (b *Bus) Stored(entries []kv.Entry) {
	for i := 0; i < len(entries) && b.since.Load() != 0; i++ {
		if x := b.expiryOf(entries[i]); x.at != 0 {
			b.setTimer(entries[i].Key, x, b.node.Now())
		}
	}
}

func (b *Bus) setTimer(key []byte, x expiry, now int64) {
	b.timers.Add(key, storescan.Timer[int64]{At: x.at, Value: x.fields}, now)
}

// expiryOf returns the expiry of a stored entry if that is to be reported, and otherwise zero.
func (b *Bus) expiryOf(e kv.Entry) expiry {
	if c, claimed := claim.Parse(&e); claimed {
		e = c.Entry
	}
	claim.Unwrap(&e)
	switch {
	case !b.Reports(e.Expires) || namespace.Of(e.Key) == namespace.Internal:
		return expiry{}
	case !e.Deleted && collection.KeyExpiry(&e) != e.Expires:
		return expiry{e.Expires, e.Expires}
	}
	return expiry{at: e.Expires}
}

func (r *reaper) now() int64 { return min(r.node.Now(), r.node.Passed()+maxAhead) }

func (r *reaper) run(ctx context.Context, wake <-chan struct{}) {
	defer r.setBacklog(false)
	r.task = task.New(ctx, nil, task.Spec{Name: "announcing expired keys", Impact: task.Warns, PerItem: true})
	r.scanner = storescan.Scanner{OneIn: scanOneIn, Burst: tickEvery / scanOneIn}
	r.look.late = map[int]bool{}
	r.partition = rand.IntN(r.node.Partitions()) // so that the replicas do not scan in step
	for {
		select {
		case <-wake:
		case <-ctx.Done():
			return
		}
		r.setBacklog(r.step(ctx))
	}
}

func (r *reaper) setBacklog(backlog bool) {
	if backlog && r.unpin == nil {
		_, r.unpin = r.node.PinTombstones()
	} else if !backlog && r.unpin != nil {
		r.unpin()
		r.unpin = nil
	}
}

// step handles the timers that are due, and some scans. It reports whether more scans are due.
func (r *reaper) step(ctx context.Context) (more bool) {
	for _, due := range r.timers.TakeKeys(r.now()) {
		switch e, err := r.node.Peek(ctx, due.Key); {
		case err == nil:
			e.Key = due.Key
			r.consider(ctx, &e, due.Value)
		case !errors.Is(err, kv.ErrNotFound):
			r.task.Report(err)
			r.setTimer(due.Key, expiry{r.now() + retryAfter, due.Value}, r.now())
		}
	}
	r.reap(ctx)
	r.lookAhead(ctx)
	now := r.now()
	scans := r.timers.TakeScans(r.partition, now)
	for _, p := range scans {
		r.look.late[p] = true
	}
	rest := r.scanner.Step(ctx, scans, func(partition int) { r.scan(ctx, partition) })
	r.timers.Rescan(now, rest...)
	r.reap(ctx)
	return len(rest) > 0
}

// scan considers all entries of a partition.
func (r *reaper) scan(ctx context.Context, partition int) {
	r.partition = partition + 1
	err := r.node.ScanStore(ctx, partition, func(e *kv.Entry) bool { return r.consider(ctx, e, 0) })
	if err != nil {
		r.task.Report(err)
		r.timers.Rescan(r.now()+retryAfter, partition)
		return
	}
	delete(r.look.late, partition)
}

// consider reaps an entry or sets its timer, and reports whether to go on. fields is from its last timer.
func (r *reaper) consider(ctx context.Context, e *kv.Entry, fields int64) bool {
	x := r.expiryOf(*e)
	if x.at == 0 {
		return true
	}
	now := r.now()
	x.fields = cmp.Or(x.fields, fields)
	if x.at <= now && x.at+backupDelay > now && !r.node.Coordinates(e.Key) {
		x.at += backupDelay
	}
	if x.at > now {
		r.setTimer(e.Key, x, now)
		return ctx.Err() == nil
	}
	r.ops = append(r.ops, opkind.NewReap(bytes.Clone(e.Key)))
	r.fields = append(r.fields, x.fields)
	if len(r.ops) == reapKeys {
		r.setBacklog(true)
		r.scanner.Exempt(func() { r.reap(ctx) })
	}
	return ctx.Err() == nil
}

// reap sends the operations that have been collected.
func (r *reaper) reap(ctx context.Context) {
	if len(r.ops) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, reapTimeout)
	defer cancel()
	replies := r.node.DoAll(ctx, r.ops)
	now := r.now()
	log := Log{Wanted: r.Wanted()}
	for i := range replies {
		key := r.ops[i].Key
		switch reply := &replies[i]; {
		case reply.Err != nil:
			r.task.Report(reply.Err)
			r.setTimer(key, expiry{now + retryAfter, r.fields[i]}, now)
		case reply.Existed && reply.Entry.Expires != 0: // by another clock, or by a later write
			r.setTimer(key, expiry{reply.Entry.Expires, r.fields[i]}, now)
		case reply.Expired == 0:
		case reply.Expired == r.fields[i]:
			log.Add(Event{Class: Hash, Name: "hexpired", Key: key})
			log.Add(Event{Class: Generic, Name: "del", Key: key})
		default:
			log.Add(Expiry(key, reply.Expired))
		}
	}
	r.Send(log.Messages)
	r.ops = nil
	r.fields = nil
}
