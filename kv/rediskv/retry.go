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

// tries is how often a call is tried: with the pauses between, a server
// that refuses connections is given a third of a second.
const tries = 6

// retryBackoff is the pause between two tries of a call, or of opening the store.
var retryBackoff = sleep.Backoff{First: 10 * time.Millisecond, Max: 250 * time.Millisecond}

// retry calls op until it succeeds, it fails with what does not pass, or it has
// been tried often enough. It returns op's last error.
func (s *Store) retry(ctx context.Context, op func(context.Context) error) error {
	for try := 1; ; try++ {
		err := op(ctx)
		if err == nil || try == tries || !passes(err) {
			return err
		}
		if !sleep.BeforeRetry(ctx, jitter(retryBackoff.Delay(try-1))) {
			return err
		}
	}
}

func jitter(d time.Duration) time.Duration { return d/2 + rand.N(d) }

// passing is how the errors begin with which a server says that it cannot do
// now what it was asked to.
var passing = [...]string{
	"LOADING", "READONLY", "MASTERDOWN", "CLUSTERDOWN", "TRYAGAIN", "NOREPLICAS",
	"MOVED", "ASK", "BUSY", "MISCONF", "LEASE", "max number of clients reached",
}

// errUnguarded is why an answer is not believed: the guard that must be there
// with the entries is not.
var errUnguarded = errors.New("the namespace lease is missing")

// passes reports whether it may help to try again.
func passes(err error) bool {
	if _, answered := errors.AsType[redis.Error](err); !answered {
		return errors.Is(err, errUnguarded) || isNetwork(err)
	}
	return slices.ContainsFunc(passing[:], func(prefix string) bool { return says(err, prefix) })
}

// isNetwork reports whether a connection failed, rather than what came over it.
func isNetwork(err error) bool {
	var network net.Error
	return errors.As(err, &network) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, net.ErrClosed)
}

// explain makes of a client's error one that stores return.
func (s *Store) explain(operation string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, redis.ErrNil):
		return kv.ErrNotFound
	case errors.Is(err, kv.ErrFull) || errors.Is(err, kv.ErrUnavailable) || errors.Is(err, kv.ErrCorrupt):
		return fmt.Errorf("%s in redis at %s: %w", operation, s.target, err)
	case says(err, "OOM"):
		return fmt.Errorf("%s in redis at %s: %w: %w", operation, s.target, kv.ErrFull, err)
	case says(err, "WRONGTYPE"):
		return fmt.Errorf("%s in redis at %s: %w: %w", operation, s.target, kv.ErrCorrupt, err)
	}
	return fmt.Errorf("%s in redis at %s: %w: %w", operation, s.target, kv.ErrUnavailable, err)
}
