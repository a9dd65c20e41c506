package coordinator

import (
	"errors"
	"fmt"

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
