package rediskv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	defaultPatience = 10 * time.Second
	defaultTimeout  = 3 * time.Second
	// minVersion is the oldest major version of Redis that supports script flags.
	minVersion = 7
)

// Options configures a [Store].
type Options struct {
	// Partitions is the number of partitions, which must match the ring's. 0 means [kv.DefaultPartitions].
	// The number is saved in Redis, and opening the namespace with a different one fails.
	Partitions int
	// Namespace separates this store's keys from others on the same server. It is the node's name, and must
	// be unique among the nodes that share the server.
	Namespace string
	// Patience is how long Open waits for the server to become available, and for another process to release
	// the namespace. 0 means 10 s.
	Patience time.Duration
	// Timeout limits one exchange with the server, including retries. 0 means 3 s. An earlier context
	// deadline takes precedence.
	//
	// Most calls need one exchange. Scans, writes of more than 2048 entries or 4 MiB, and reads of more than
	// 512 keys need several, but stop at the first failure. So if the server stops responding, a call fails
	// within this time.
	Timeout time.Duration
	// Waits, if not nil, is called with the reason each time Open has to retry.
	Waits func(error)
	// Logger receives problems that cannot be returned to a caller. If it is nil, nothing is logged.
	Logger hclog.Logger

	lease    time.Duration // see defaultLease; tests shorten it
	counting time.Duration // see defaultCounting; tests lengthen it
}

func (o *Options) complete() error {
	if o.Partitions < 0 || o.Patience < 0 || o.Timeout < 0 {
		return fmt.Errorf("redis store: negative option: partitions %d, patience %v, timeout %v",
			o.Partitions, o.Patience, o.Timeout)
	}
	if o.Namespace == "" {
		return errors.New("redis store: no namespace")
	}
	o.Partitions = cmp.Or(o.Partitions, kv.DefaultPartitions)
	o.Patience = cmp.Or(o.Patience, timelimit.Of(defaultPatience))
	o.Timeout = cmp.Or(o.Timeout, timelimit.Of(defaultTimeout))
	o.lease = cmp.Or(o.lease, defaultLease)
	o.counting = cmp.Or(o.counting, defaultCounting)
	if o.Waits == nil {
		o.Waits = func(error) {}
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	return nil
}

// Open opens the store at url, whose format is described at [Check]. It waits up to opts.Patience for the
// server and the namespace. It starts a goroutine that renews the namespace's lease until Close.
//
// Open fails if the URL is invalid, or if the server is unreachable, is too old, rejects the password, evicts
// entries or is not Redis. It also fails if the namespace is in use by another process or has a different
// number of partitions.
func Open(ctx context.Context, url string, opts Options) (*Store, error) {
	target, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	if err := opts.complete(); err != nil {
		return nil, err
	}
	groups := 1
	if target.cluster() {
		groups = clusterGroups
	}
	s := &Store{
		gone:     make(chan struct{}),
		target:   target,
		layout:   newLayout(opts.Namespace, opts.Partitions, min(groups, opts.Partitions)),
		scripts:  newScripts(),
		timeout:  opts.Timeout,
		counting: opts.counting,
		log:      opts.Logger,
	}
	s.lease.begin(opts.lease)
	s.client = newClient(target, dialer(target, opts.Namespace, func() { s.lease.dials.Add(1) }))
	if err := s.begin(ctx, &opts); err != nil {
		_ = s.client.close()
		return nil, fmt.Errorf("open redis at %s: %w", target, err)
	}
	// Keep ctx's values, so that the renewal is reported among the caller's background tasks.
	keep, cancel := context.WithCancel(context.WithoutCancel(ctx))
	s.lease.cancel = cancel
	s.lease.kept.Go(func() { s.keep(keep) })
	return s, nil
}

// begin waits for the server, checks its version, mode and eviction policy, and acquires the namespace.
func (s *Store) begin(ctx context.Context, opts *Options) error {
	patience, cancel := context.WithTimeout(ctx, opts.Patience)
	defer cancel()
	err := s.await(patience, opts.Waits, s.inspect)
	if err == nil {
		err = s.await(patience, opts.Waits, s.inspectPolicy)
	}
	if err == nil {
		err = s.await(patience, opts.Waits, func(ctx context.Context) error { return s.take(ctx, opts) })
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil && patience.Err() != nil:
		return fmt.Errorf("timed out after %v: %w", opts.Patience, err)
	}
	return err
}

// await retries op until it succeeds, fails permanently, or ctx is done. Before each retry it calls waits
// with the reason.
func (s *Store) await(ctx context.Context, waits func(error), op func(context.Context) error) error {
	last := errors.New("it does not answer")
	for range retryBackoff.Attempts(ctx) {
		bound, cancel := context.WithTimeout(ctx, s.timeout)
		err := op(bound)
		cancel()
		if err == nil {
			return nil
		}
		var held *heldError
		if !retryable(err) && !errors.As(err, &held) {
			return err
		}
		if !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, os.ErrDeadlineExceeded) {
			last = err // Any other error is more informative than a timeout.
		}
		waits(last)
	}
	return last
}

// take acquires the namespace's lease, and checks or initializes its format record and its groups'
// renewal counters.
func (s *Store) take(ctx context.Context, opts *Options) error {
	c, err := s.claim(ctx, format(s.layout.partitions, len(s.layout.groups)))
	if err != nil {
		return explainOpen(err)
	}
	if c.format != "" {
		err = s.takeOld(c.format, opts)
	}
	if err == nil {
		err = s.takeMarks(ctx, c.format != "")
	}
	if err != nil {
		s.release()
		return err
	}
	s.lease.trust(c)
	return nil
}

// takeOld checks the format record found in an existing namespace, and adopts its number of groups.
func (s *Store) takeOld(found string, opts *Options) error {
	partitions, groups, err := parseFormat(found)
	if err != nil {
		return err
	}
	if partitions != opts.Partitions {
		return fmt.Errorf("namespace %q has %d partitions, not %d; they cannot be changed", opts.Namespace, partitions, opts.Partitions)
	}
	if groups != len(s.layout.groups) { // The data was moved between a standalone server and a Cluster.
		s.layout = newLayout(opts.Namespace, partitions, groups)
	}
	return nil
}
