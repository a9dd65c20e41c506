package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
)

// Final reports whether an operation that has ended with err has a definite answer for its client, so that
// a retry need not be considered.
func Final(err error) bool {
	return err == nil || errors.Is(err, kv.ErrNotFound) || errors.Is(err, kv.ErrPrecondition)
}

// UnknownOutcome reports whether a write that has failed with err may still take effect.
func UnknownOutcome(err error) bool {
	isIndefinite := errors.Is(err, peer.ErrUnavailable) || errors.Is(err, attempt.ErrContended)
	return isIndefinite && !errors.Is(err, peer.ErrNotSent)
}

// FirstStale returns the first peer.ErrStale among results, or nil.
func FirstStale(results []kv.Result) error {
	for i := range results {
		if errors.Is(results[i].Err, peer.ErrStale) {
			return results[i].Err
		}
	}
	return nil
}

// answered reports whether a read that has ended with err has found out what a replica holds.
func answered(err error) bool { return err == nil || errors.Is(err, kv.ErrNotFound) }

// notSent adds peer.ErrNotSent to the error of a write that was sent to no replica, if that error would
// otherwise leave the outcome unknown.
func notSent(err error) error {
	switch {
	case err == nil, errors.Is(err, peer.ErrNotSent):
		return err
	case errors.Is(err, peer.ErrUnavailable):
		return peer.NotSent(err)
	case errors.Is(err, context.DeadlineExceeded):
		return peer.NotSent(fmt.Errorf("%w: %w", peer.ErrUnavailable, err))
	}
	return err
}

// contended marks an unknown outcome as caused by a concurrent write.
func contended(err error) error { return fmt.Errorf("%w: %w", attempt.ErrContended, err) }

// redactFailure removes from a result what only the holder of a ticket understands: the version with
// which a failed write was sent, and attempt.ErrContended.
func redactFailure(op *kv.Op, r *kv.Result) {
	hasTicket := op.Tag != nil
	if Final(r.Err) || (hasTicket && UnknownOutcome(r.Err)) {
		return
	}
	r.Entry = kv.Entry{}
	if errors.Is(r.Err, attempt.ErrContended) {
		r.Err = member.Unclear(r.Err)
	}
}

// quorumError says that too few replicas have answered. It wraps only peer.ErrUnavailable, so that one
// replica's error is not mistaken for the result.
type quorumError struct {
	receipt kv.Receipt
	key     []byte
	faults  []error
}

// Error states each cause once.
func (e *quorumError) Error() string {
	return fmt.Sprintf("%d of %d replicas answered for %q, %d are needed: %s",
		e.receipt.Answered, e.receipt.N, e.key, e.receipt.Need, summarize(e.faults))
}

// Unwrap returns peer.ErrUnavailable.
func (e *quorumError) Unwrap() error { return peer.ErrUnavailable }

// summarize joins the replicas' errors. Of those with the same cause, it gives the first and their number.
func summarize(faults []error) string {
	var parts []string
	rest := slices.Clone(faults)
	for len(rest) > 0 {
		first := rest[0]
		before := len(rest)
		rest = slices.DeleteFunc(rest, func(err error) bool { return sameCause(err, first) })
		text := first.Error()
		if count := before - len(rest); count > 1 {
			text += fmt.Sprintf(" (on %d replicas)", count)
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, "; ")
}

// sameCause reports whether two errors differ at most in the figures of a store's limits.
func sameCause(a, b error) bool {
	both := func(target error) bool { return errors.Is(a, target) && errors.Is(b, target) }
	return a.Error() == b.Error() || both(kv.ErrFull) || both(kv.ErrTooLarge)
}
