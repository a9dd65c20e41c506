package client

import (
	"errors"
	"time"
)

// Errors returned by nodes, for use with [errors.Is]. Each is wrapped in a [*Problem].
// [Codes] maps them to HTTP statuses.
var (
	ErrBadRequest   = errors.New("malformed request")
	ErrUnauthorized = errors.New("not authorized")
	ErrForbidden    = errors.New("forbidden")
	ErrCrossOrigin  = errors.New("cross-origin request")
	ErrUnknownHost  = errors.New("unknown host name")
	ErrNotFound     = errors.New("key not found")
	ErrNotText      = errors.New("value is not text")
	ErrConflict     = errors.New("conflicting write")
	ErrSince        = errors.New("changes since that time are not available")
	ErrPrecondition = errors.New("precondition failed")
	ErrRefused      = errors.New("the value does not allow this change")
	ErrTooLarge     = errors.New("too large")
	ErrMediaType    = errors.New("unsupported media type")
	ErrRange        = errors.New("range not satisfiable")
	ErrOverloaded   = errors.New("overloaded")
	ErrUnavailable  = errors.New("not enough replicas answered")
	ErrTimeout      = errors.New("deadline passed")
	ErrFull         = errors.New("store full")
	ErrNoRoute      = errors.New("no such route")
	ErrMethod       = errors.New("method not allowed")
	ErrInternal     = errors.New("internal error")
	ErrMemberUp     = errors.New("the member is up")
	ErrNoMember     = errors.New("no such member")
	ErrTooFew       = errors.New("too few replicas would be left")
	ErrLastMember   = errors.New("the last member cannot leave")
	ErrBusy         = errors.New("another topology change is in progress")
	ErrBlocked      = errors.New("the topology cannot change while a member is down")
	ErrUnsupported  = errors.New("not supported by the node's store")
	ErrSnapshotLost = errors.New("the export's snapshot was lost")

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
