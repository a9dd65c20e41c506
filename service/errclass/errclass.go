// Package errclass classifies a node's errors for every client protocol: which error code applies,
// and whether a failed write may have been applied anyway.
package errclass

import (
	"context"
	"errors"
	"net/http"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/profile"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn"
)

// rule maps an error of the node to a row of client.Codes.
type rule struct {
	err     error
	also    error // if set, the error must match this too
	class   error // a client.Code.Err
	unknown bool  // a write that failed this way may have been applied
}

// rules is searched in order: first what was certainly not sent, then unknown outcomes, then
// refusals. That way an unreachable replica is never taken for a missing key, and one replica's
// refusal never hides that others may have stored the write.
var rules = []rule{
	{err: feature.ErrDisabled, class: client.ErrUnsupported}, // retrying does not help before an upgrade
	{err: node.ErrNotReady, class: client.ErrUnavailable},
	{err: peer.ErrLate, class: client.ErrUnavailable},
	{err: node.ErrBadNeed, class: client.ErrBadRequest},
	{err: work.ErrBusy, class: client.ErrOverloaded},
	{err: work.ErrNoCPU, class: client.ErrOverloaded},
	{err: txn.ErrNoCPU, class: client.ErrOverloaded},
	{err: work.ErrTooLarge, class: client.ErrTooLarge},
	{err: peer.ErrNotSent, also: peer.ErrOverloaded, class: client.ErrOverloaded},
	{err: peer.ErrNotSent, class: client.ErrUnavailable},
	{err: context.DeadlineExceeded, class: client.ErrTimeout, unknown: true},
	{err: context.Canceled, class: client.ErrUnavailable, unknown: true},
	{err: peer.ErrUnavailable, class: client.ErrUnavailable, unknown: true},
	{err: kv.ErrUnavailable, class: client.ErrUnavailable, unknown: true},
	{err: peer.ErrStale, class: client.ErrUnavailable},
	{err: peer.ErrClock, class: client.ErrUnavailable},
	{err: kv.ErrClockCeiling, class: client.ErrUnavailable},
	{err: peer.ErrForeign, class: client.ErrUnavailable},
	{err: peer.ErrOverloaded, class: client.ErrOverloaded},
	{err: kv.ErrClosed, class: client.ErrUnavailable},
	{err: kv.ErrConflict, class: client.ErrConflict},
	{err: kv.ErrPrecondition, class: client.ErrPrecondition},
	{err: kv.ErrRefused, class: client.ErrRefused},
	{err: kv.ErrFull, class: client.ErrFull},
	{err: kv.ErrTooLarge, class: client.ErrTooLarge},
	{err: node.ErrMemberUp, class: client.ErrMemberUp},
	{err: node.ErrNoMember, class: client.ErrNoMember},
	{err: node.ErrTooFew, class: client.ErrTooFew},
	{err: node.ErrLastMember, class: client.ErrLastMember},
	{err: node.ErrNotCancellable, class: client.ErrNotCancellable},
	{err: node.ErrBusy, class: client.ErrBusy},
	{err: profile.ErrInProgress, class: client.ErrBusy},
	{err: node.ErrBlocked, class: client.ErrBlocked},
	{err: node.ErrBadCursor, class: client.ErrBadRequest},
	{err: node.ErrSince, class: client.ErrSince},
	{err: kv.ErrNoScan, class: client.ErrUnsupported},
	{err: kv.ErrNotFound, class: client.ErrNotFound},
	// Errors of the request itself already wrap their class.
	{err: client.ErrBadRequest, class: client.ErrBadRequest},
	{err: client.ErrTooLarge, class: client.ErrTooLarge},
	{err: client.ErrSnapshotLost, class: client.ErrSnapshotLost},
	{err: client.ErrMediaType, class: client.ErrMediaType},
	{err: client.ErrRange, class: client.ErrRange},
	{err: client.ErrNotText, class: client.ErrNotText},
	{err: client.ErrOverloaded, class: client.ErrOverloaded},
	{err: client.ErrUnauthorized, class: client.ErrUnauthorized},
	{err: client.ErrForbidden, class: client.ErrForbidden},
	{err: client.ErrCrossOrigin, class: client.ErrCrossOrigin},
	{err: client.ErrUnknownHost, class: client.ErrUnknownHost},
	{err: client.ErrNoRoute, class: client.ErrNoRoute},
	{err: client.ErrMethod, class: client.ErrMethod},
}

var codes = func() map[error]client.Code {
	byClass := map[error]client.Code{}
	for _, code := range client.Codes() {
		byClass[code.Err] = code
	}
	return byClass
}()

// Of returns the code for err, and whether a write that failed with it may have been applied. acked
// says that a replica acknowledged the write. An unrecognized error has an unknown outcome.
func Of(err error, acked bool) (code client.Code, unknown bool) {
	for _, r := range rules {
		if errors.Is(err, r.err) && (r.also == nil || errors.Is(err, r.also)) {
			code = codes[r.class]
			serverFault := code.Status >= http.StatusInternalServerError || code.Status == http.StatusTooManyRequests
			return code, r.unknown || (acked && serverFault)
		}
	}
	return codes[client.ErrInternal], true
}
