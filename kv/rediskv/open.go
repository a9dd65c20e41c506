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
	// minVersion is the oldest major version of Redis that knows flags of
	// scripts.
	minVersion = 7
)

// Options configures a [Store].
type Options struct {
	// Partitions is how many partitions the keys are kept apart in; 0 means
	// [kv.DefaultPartitions]. It must be the ring's number, and is remembered
	// at the server: another one is refused later.
	Partitions int
	// Namespace says whose entries these are: the node's name. Nodes that
	// share a server must differ in it.
	Namespace string
	// Patience is how long Open waits for the server, and for another process
	// to let go of the namespace; 0 means 10 s.
	Patience time.Duration
	// Timeout bounds an exchange with the server with all its tries, where the
	// context does not end earlier; 0 means 3 s. A call is one exchange, but
	// for scans, writes of more than 2048 entries or 4 MiB, and reads of more
	// than 512 keys: these are several, and end with the first that fails. So
	// where the server stops answering, a call ends after this time.
	Timeout time.Duration
	// Waits is told by Open why it has to try again; nil means nobody is.
	Waits func(error)
	// Logger is told what nobody returns an error for; nil means nobody is.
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

// Open opens the store that a URL names, in the form that [Check] describes,
// and waits for it as long as opts says. It starts a goroutine that renews the
// lease of the namespace until Close.
//
// The errors say what is wrong: the URL; a server that cannot be reached, is
// too old, refuses the password, evicts entries or is no Redis; a namespace
// that another process uses or that has another number of partitions.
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
	keep, cancel := context.WithCancel(context.WithoutCancel(ctx)) // The renewal is one of the caller's tasks.
	s.lease.cancel = cancel
	s.lease.kept.Go(func() { s.keep(keep) })
	return s, nil
}

// begin waits for the server, checks that it is fit, and takes the namespace.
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

// await calls op until it succeeds, it fails for good, or ctx ends. It tells waits why it
// goes on.
func (s *Store) await(ctx context.Context, waits func(error), op func(context.Context) error) error {
	last := errors.New("it does not answer")
	for range retryBackoff.Attempts(ctx) {
		bound, cancel := context.WithTimeout(ctx, s.timeout)
		err := op(bound)
		cancel()
		var held *heldError
		if err == nil || !passes(err) && !errors.As(err, &held) {
			return err
		}
		if !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, os.ErrDeadlineExceeded) {
			last = err // that says more
		}
		waits(last)
	}
	return last
}

// take takes the namespace.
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

// takeOld takes a namespace that has this format.
func (s *Store) takeOld(found string, opts *Options) error {
	partitions, groups, err := parseFormat(found)
	if err != nil {
		return err
	}
	if partitions != opts.Partitions {
		return fmt.Errorf("namespace %q has %d partitions, not %d; they cannot be changed", opts.Namespace, partitions, opts.Partitions)
	}
	if groups != len(s.layout.groups) { // it has moved between a server and a Cluster
		s.layout = newLayout(opts.Namespace, partitions, groups)
	}
	return nil
}
