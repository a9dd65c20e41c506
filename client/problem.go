package client

import (
	"errors"
	"time"
)

// Errors returned by nodes, for use with [errors.Is]. Each is wrapped in a [*Problem].
// [Codes] maps them to HTTP statuses.
var (
	ErrBadRequest = errors.New("malformed request")
	// ErrUnauthorized means that the token is missing or invalid.
	ErrUnauthorized = errors.New("not authorized")
	// ErrForbidden means that the token lacks a permission that the request needs.
	ErrForbidden = errors.New("forbidden")
	// ErrCrossOrigin means that a browser sent a write, or asked for a profile, on behalf of a page from another origin.
	ErrCrossOrigin = errors.New("cross-origin request")
	// ErrUnknownHost means that the node does not allow the name in the request's Host header.
	ErrUnknownHost = errors.New("unknown host name")
	ErrNotFound    = errors.New("key not found")
	// ErrNotText means that a legacy route cannot return a key or value because it is not UTF-8 text.
	ErrNotText = errors.New("value is not text")
	// ErrConflict means that a conditional write lost a race for its key, and may succeed if retried.
	ErrConflict = errors.New("conflicting write")
	// ErrSince means that the cluster cannot list all changes since the requested time. Run a full export
	// instead.
	ErrSince = errors.New("changes since that time are not available")
	// ErrPrecondition means that the key did not meet a condition such as [IfMatch].
	ErrPrecondition = errors.New("precondition failed")
	// ErrRefused means that the operation does not apply to the key's current value, as when incrementing a
	// value that is not a number.
	ErrRefused = errors.New("the value does not allow this change")
	// ErrTooLarge means that the request exceeds a size limit, which Problem.Detail names.
	ErrTooLarge  = errors.New("too large")
	ErrMediaType = errors.New("unsupported media type")
	// ErrRange means that the requested byte range is outside the value.
	ErrRange = errors.New("range not satisfiable")
	// ErrOverloaded means that the node has too many requests or too little memory. Retry after a delay.
	ErrOverloaded = errors.New("overloaded")
	// ErrUnavailable means that too few replicas responded, the node is not ready, or a clock is skewed. If the
	// error also matches [ErrUnclear], a write may still take effect.
	ErrUnavailable = errors.New("not enough replicas answered")
	// ErrTimeout means that the operation did not finish before its deadline. If the error also matches
	// [ErrUnclear], a write may still take effect.
	ErrTimeout = errors.New("deadline passed")
	// ErrFull means that there is not enough space for a write or a topology change. Stored keys can still be
	// read and deleted.
	ErrFull = errors.New("store full")
	// ErrNoRoute means that the node's API has no such URL path.
	ErrNoRoute = errors.New("no such route")
	ErrMethod  = errors.New("method not allowed")
	// ErrInternal reports an unexpected failure. The node's log has the details.
	ErrInternal = errors.New("internal error")
	// ErrMemberUp means that a member cannot be forgotten because it is still up.
	ErrMemberUp = errors.New("the member is up")
	ErrNoMember = errors.New("no such member")
	// ErrTooFew means that a topology change was rejected because a majority of the members is down, or because
	// the members that are up may lack acknowledged writes.
	ErrTooFew     = errors.New("too few replicas would be left")
	ErrLastMember = errors.New("the last member cannot leave")
	ErrBusy       = errors.New("another topology change is in progress")
	// ErrBlocked means that a topology change would have to wait for a member that is down, or whose store is
	// too full to record the change.
	ErrBlocked = errors.New("the topology cannot change while a member is down")
	// ErrUnsupported means that the store cannot list keys, or that the cluster has not yet enabled a feature
	// that the request needs, as during an upgrade.
	ErrUnsupported = errors.New("not supported by the node's store")
	// ErrSnapshotLost means that an export cannot continue, and must start again from the beginning.
	ErrSnapshotLost = errors.New("the export's snapshot was lost")

	// ErrNotCancellable means that no rebalance is in progress, or that it cannot be undone.
	ErrNotCancellable = errors.New("cannot cancel the rebalance")
)

// Code maps an API error code to its HTTP status and Go error.
type Code struct {
	Name      string // the problem's code
	Status    int    // the HTTP status code
	Err       error
	Retryable bool // whether the same request may succeed later
}

// Codes returns all API error codes. If several share a status, the one for key operations
// comes first.
func Codes() []Code {
	return []Code{
		{"bad_request", 400, ErrBadRequest, false},
		{"unauthorized", 401, ErrUnauthorized, false},
		{"forbidden", 403, ErrForbidden, false},
		{"cross_origin", 403, ErrCrossOrigin, false},
		{"not_found", 404, ErrNotFound, false},
		{"no_route", 404, ErrNoRoute, false},
		{"no_member", 404, ErrNoMember, false},
		{"method_not_allowed", 405, ErrMethod, false},
		{"not_text", 406, ErrNotText, false},
		{"conflict", 409, ErrConflict, true},
		{"refused", 409, ErrRefused, false},
		{"member_up", 409, ErrMemberUp, false},
		{"too_few", 409, ErrTooFew, false},
		{"last_member", 409, ErrLastMember, false},
		{"busy", 409, ErrBusy, true},
		{"blocked", 409, ErrBlocked, false},
		{"not_cancellable", 409, ErrNotCancellable, false},
		{"unknown_since", 410, ErrSince, false},
		{"precondition_failed", 412, ErrPrecondition, false},
		{"too_large", 413, ErrTooLarge, false},
		{"unsupported_media_type", 415, ErrMediaType, false},
		{"range_not_satisfiable", 416, ErrRange, false},
		{"unknown_host", 421, ErrUnknownHost, false},
		{"overloaded", 429, ErrOverloaded, true},
		{"internal", 500, ErrInternal, false},
		{"not_supported", 501, ErrUnsupported, false},
		{"unavailable", 503, ErrUnavailable, true},
		{"snapshot_lost", 503, ErrSnapshotLost, true},
		{"timeout", 504, ErrTimeout, true},
		{"store_full", 507, ErrFull, false},
	}
}

// Problem is an error response (application/problem+json, RFC 9457). Use [errors.As] to get it
// from an error, and [errors.Is] to test its code.
type Problem struct {
	Type     string `json:"type"`
	Title    string `json:"title"`
	Status   int    `json:"status"`
	Detail   string `json:"detail,omitempty"`
	Instance string `json:"instance,omitempty"`

	Code      string `json:"code"`
	Key       string `json:"key,omitempty"`
	KeyB64    []byte `json:"key_b64,omitempty"`
	Node      string `json:"node,omitempty"` // the node that answered
	Retryable bool   `json:"retryable"`
	// Applied is "unknown" if a write may or may not have been applied.
	Applied string `json:"applied,omitempty"`
	// Until is the latest time at which such a write can be applied. Later writes and deletes take
	// precedence over it.
	Until time.Time `json:"until,omitzero"`
}

// Error returns the title and detail.
func (p *Problem) Error() string {
	if p.Detail == "" {
		return p.Title
	}
	return p.Title + ": " + p.Detail
}

// Unwrap returns the sentinel error for Code, or nil if the code is unknown.
func (p *Problem) Unwrap() error {
	for _, c := range Codes() {
		if c.Name == p.Code {
			return c.Err
		}
	}
	return nil
}
