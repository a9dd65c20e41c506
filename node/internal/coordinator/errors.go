package coordinator

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
)

// Final reports whether an error is one of the usual answers, which need no review.
func Final(err error) bool {
	return err == nil || errors.Is(err, kv.ErrNotFound) || errors.Is(err, kv.ErrPrecondition)
}

// UnknownOutcome reports whether a write that failed with err may still take effect.
func UnknownOutcome(err error) bool {
	return (errors.Is(err, peer.ErrUnavailable) || errors.Is(err, attempt.ErrContended)) && !errors.Is(err, peer.ErrNotSent)
}

// contended marks an unknown outcome as caused by a concurrent write.
func contended(err error) error { return fmt.Errorf("%w: %w", attempt.ErrContended, err) }

// redactFailure removes from a coordinator's result what only the holder of a ticket understands:
// the version that a failed write was sent with, and attempt.ErrContended.
func redactFailure(op *kv.Op, r *kv.Result) {
	if Final(r.Err) || op.Tag != nil && UnknownOutcome(r.Err) {
		return
	}
	if r.Entry = (kv.Entry{}); errors.Is(r.Err, attempt.ErrContended) {
		r.Err = member.Unclear(r.Err)
	}
}

// quorumError is a failed quorum. It wraps only peer.ErrUnavailable, so that no replica's error is mistaken
// for the result.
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

// summarize joins the replicas' errors. Of those with the same cause it gives the first, and the count.
func summarize(faults []error) string {
	var parts []string
	for rest := slices.Clone(faults); len(rest) > 0; {
		first, before := rest[0], len(rest)
		rest = slices.DeleteFunc(rest, func(err error) bool {
			return err.Error() == first.Error() || all([]error{err, first}, kv.ErrFull) || all([]error{err, first}, kv.ErrTooLarge)
		})
		text := first.Error()
		if count := before - len(rest); count > 1 {
			text += fmt.Sprintf(" (on %d replicas)", count)
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, "; ")
}

// all reports whether faults is not empty, and each of them matches is.
func all(faults []error, is error) bool {
	for _, err := range faults {
		if !errors.Is(err, is) {
			return false
		}
	}
	return len(faults) > 0
}
