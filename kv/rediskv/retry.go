package rediskv

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
)

// tries is the maximum number of attempts per call. With backoff, they span about a third of a second if the
// server refuses connections.
const tries = 6

// retryBackoff sets the delay between attempts, both for calls and for opening the store.
var retryBackoff = sleep.Backoff{First: 10 * time.Millisecond, Max: 250 * time.Millisecond}

// retry calls op until it succeeds, fails permanently, or runs out of attempts or time. It returns op's last error.
func (s *Store) retry(ctx context.Context, op func(context.Context) error) error {
	for try := 1; ; try++ {
		err := op(ctx)
		if err == nil || try == tries || !retryable(err) {
			return err
		}
		if !sleep.BeforeRetry(ctx, jitter(retryBackoff.Delay(try-1))) {
			return err
		}
	}
}

func jitter(d time.Duration) time.Duration { return d/2 + rand.N(d) }

// retryablePrefixes lists the prefixes of Redis error replies that indicate a temporary condition.
var retryablePrefixes = [...]string{
	"LOADING", "READONLY", "MASTERDOWN", "CLUSTERDOWN", "TRYAGAIN", "NOREPLICAS",
	"MOVED", "ASK", "BUSY", "MISCONF", "LEASE", "max number of clients reached",
}

// errUnguarded means that a reply cannot be trusted, because the guard key is missing or names another lease
// holder. See lost.go.
var errUnguarded = errors.New("the namespace lease is missing")

// retryable reports whether err is transient, so that another attempt may succeed.
func retryable(err error) bool {
	if _, answered := errors.AsType[redis.Error](err); !answered {
		return errors.Is(err, errUnguarded) || isNetwork(err)
	}
	return slices.ContainsFunc(retryablePrefixes[:], func(prefix string) bool { return isRedisError(err, prefix) })
}

// isNetwork reports whether err is a connection failure, as opposed to an error reply or a protocol error.
func isNetwork(err error) bool {
	var network net.Error
	return errors.As(err, &network) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, net.ErrClosed)
}

// explain translates an error from the Redis client into one of package kv's errors. Except for
// kv.ErrNotFound, it adds the operation and the server's address.
func (s *Store) explain(operation string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, redis.ErrNil):
		return kv.ErrNotFound
	case errors.Is(err, kv.ErrFull) || errors.Is(err, kv.ErrUnavailable) || errors.Is(err, kv.ErrCorrupt):
		return fmt.Errorf("%s in redis at %s: %w", operation, s.target, err)
	case isRedisError(err, "OOM"):
		return fmt.Errorf("%s in redis at %s: %w: %w", operation, s.target, kv.ErrFull, err)
	case isRedisError(err, "WRONGTYPE"):
		return fmt.Errorf("%s in redis at %s: %w: %w", operation, s.target, kv.ErrCorrupt, err)
	}
	return fmt.Errorf("%s in redis at %s: %w: %w", operation, s.target, kv.ErrUnavailable, err)
}
