package rediskv

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/kv"
)

// defaultLease is how long a lease lasts without being renewed. The store renews it after a third of that time.
const defaultLease = 6 * time.Second

// lease is an expiring lock that gives one process exclusive use of a namespace.
type lease struct {
	holder string                // this store's unique name in the lease key
	lasts  time.Duration         // how long the lease lasts without a renewal
	turn   chan struct{}         // a semaphore of size one that serializes renewals
	began  time.Time             // the monotonic time that until is measured from
	until  atomic.Int64          // nanoseconds after began until which the lease is certainly held
	dials  atomic.Int64          // the number of connections opened so far
	seen   atomic.Int64          // the value of dials when the last successful renewal started
	lost   atomic.Pointer[error] // the error to return once the namespace is permanently lost
	beat   int64                 // the namespace's last known renewal counter; guarded by turn
	marks  []int64               // each group's last known renewal counter; guarded by turn
	cancel context.CancelFunc    // stops the renewal goroutine
	kept   sync.WaitGroup        // waits for the renewal goroutine
}

// newHolder returns a unique name for a lease holder.
func newHolder() string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown host"
	}
	return fmt.Sprintf("%s pid %d %s", host, os.Getpid(), rand.Text())
}

func (l *lease) begin(lasts time.Duration) {
	l.holder = newHolder()
	l.lasts = lasts
	l.turn = make(chan struct{}, 1)
	l.began = time.Now()
}

// heldError reports that another process holds the lease.
type heldError struct {
	holder string
	left   time.Duration // time until the lease expires, unless it is renewed
}

func (e *heldError) Error() string {
	return fmt.Sprintf("in use by another process (%s), whose lease expires in %v unless it is renewed", e.holder, e.left)
}

// claim is the result of acquiring or renewing the lease.
type claim struct {
	format string        // the existing format record, or "" for a new namespace
	asked  time.Duration // when the request started, relative to lease.began
	dials  int64         // the value of lease.dials when the request started
}

// claim acquires or renews the lease. To acquire it, pass the format record, which is written if the
// namespace is new. To renew it, pass "". The error is a *heldError if another process holds the lease, and a
// *lossError if the namespace was deleted or rolled back.
func (s *Store) claim(ctx context.Context, format string) (claim, error) {
	l := &s.lease
	c := claim{asked: time.Since(l.began), dials: l.dials.Load()}
	keys := []string{s.layout.root + "lease", s.layout.root + "format", s.layout.root + "beat", s.layout.root + "until"}
	answer, err := redis.Values(s.client.run(ctx, s.scripts.lease, keys, l.holder, l.lasts.Milliseconds(), l.beat, format, s.eviction.never.Load()))
	if err != nil {
		return c, err
	}
	if len(answer) != 3 {
		return c, fmt.Errorf("%w: lease: %d replies", kv.ErrCorrupt, len(answer))
	}
	holder, _ := redis.String(answer[0], nil)
	number, _ := answer[1].(int64)
	c.format, _ = redis.String(answer[2], nil)
	switch {
	case holder != "":
		return c, &heldError{holder, time.Duration(number) * time.Millisecond}
	case number == 0 && c.format == "":
		return c, &lossError{"all of this node's keys are gone, for example after FLUSHALL or a restart without persistence"}
	case number == 0:
		return c, &lossError{"this node's keys were rolled back, for example by a failover or a restart from a snapshot"}
	}
	l.beat = number
	return c, nil
}

// trust marks the lease as valid after the successful claim c.
func (l *lease) trust(c claim) {
	l.until.Store(int64(c.asked + l.lasts))
	l.seen.Store(c.dials)
}

// valid reports whether the lease can be relied on without renewing it. It must not have expired, and no connection
// may have been opened since the last renewal, because a new connection could lead to a restarted server.
func (l *lease) valid() bool {
	return int64(time.Since(l.began)) < l.until.Load() && l.seen.Load() == l.dials.Load()
}

// invalidate forces a renewal before the lease is relied on again.
func (l *lease) invalidate() { l.until.Store(0) }

// hold returns an error unless the store still holds its namespace and no data loss has been detected. If the lease
// is not known to be valid, for example after a server outage or a pause of this process, hold renews it first.
func (s *Store) hold(ctx context.Context) error {
	if lost := s.lease.lost.Load(); lost != nil {
		return *lost
	}
	if refusal := s.eviction.refusal.Load(); refusal != nil {
		return *refusal
	}
	if s.lease.valid() {
		return nil
	}
	return s.renew(ctx, s.lease.valid)
}

// renew renews the lease and checks for data loss. It first waits for any renewal in progress, and does
// nothing if needless then returns true. If another process holds the lease or the server has lost data, the
// store fails permanently.
func (s *Store) renew(ctx context.Context, needless func() bool) error {
	select {
	case s.lease.turn <- struct{}{}:
		defer func() { <-s.lease.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if lost := s.lease.lost.Load(); lost != nil {
		return *lost
	}
	if needless() {
		return nil
	}
	c, err := s.claim(ctx, "")
	if err == nil {
		err = s.checkMarks(ctx)
	}
	if err == nil && s.eviction.happened.Load() {
		err = &lossError{"the server evicted keys under an allkeys-* maxmemory-policy"}
	}
	var held *heldError
	var loss *lossError
	switch {
	case errors.As(err, &held):
		lost := fmt.Errorf("%w: namespace lost to another process (%s)", kv.ErrUnavailable, held.holder)
		s.lease.lost.Store(&lost)
		s.log.Error("another process has taken this node's namespace in redis; stop that process and restart this node",
			"redis", s.target.String(), "holder", held.holder)
		return lost
	case errors.As(err, &loss):
		return s.lose(ctx, loss)
	case err != nil:
		return err
	}
	s.lease.trust(c)
	return nil
}

// keep renews the lease periodically until ctx is canceled or the namespace is lost.
func (s *Store) keep(ctx context.Context) {
	every := s.lease.lasts / 3
	unreachable := false
	renewal := task.New(ctx, s.log, task.Spec{Name: "renewing the lease in Redis"})
	for sleep.For(ctx, every) && s.lease.lost.Load() == nil {
		if !s.watchPolicy(ctx, every) {
			continue
		}
		bound, cancel := context.WithTimeout(ctx, every)
		err := s.renew(bound, func() bool { return false })
		cancel()
		renewal.Report(err)
		switch {
		case ctx.Err() != nil || s.lease.lost.Load() != nil:
		case err != nil && !unreachable:
			s.log.Warn("redis is unreachable", "redis", s.target.String(), "error", err)
		case err == nil && unreachable:
			s.log.Info("redis is reachable again", "redis", s.target.String())
		}
		unreachable = err != nil
	}
}

func (l *lease) stop() {
	l.cancel()
	l.kept.Wait()
}

// release releases the lease. A failure is only logged, because the lease expires anyway.
func (s *Store) release() {
	ctx, cancel := context.WithTimeout(context.Background(), min(s.timeout, s.lease.lasts/3))
	defer cancel()
	_, err := s.client.run(ctx, s.scripts.release, []string{s.layout.root + "lease"}, s.lease.holder)
	if err != nil {
		s.log.Warn("cannot release the lease in redis; it will expire", "redis", s.target.String(), "error", err)
	}
}
