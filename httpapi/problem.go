package httpapi

import (
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/profile"
	"github.com/thunderdb/thunderdb/internal/base/shorten"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/errclass"
)

// urnPrefix, followed by an error code, forms the type of a problem document.
const urnPrefix = "urn:thunderdb:problem:"

// classify returns the code for a failure, and whether it is a write with an unknown outcome.
func (f failure) classify() (code client.Code, unknown bool) {
	code, unknown = errclass.Of(f.err, f.acked)
	return code, (unknown && f.write) || f.unknown
}

// describe returns a failure's text for responses that are not problem documents. If the outcome
// is unknown, it also returns the time until which the write may still start.
func (f failure) describe() (text string, until time.Time) {
	if _, unknown := f.classify(); unknown {
		return errclass.UnknownOutcome(shorten.Error(f)) + "; it may or may not have been stored", f.until
	}
	return shorten.Error(f), time.Time{}
}

// Meaning maps a node's error to the corresponding sentinel error of package client. unclear reports whether a
// write that failed with err may still have been applied. Set acked if any replica acknowledged the write.
func Meaning(err error, acked bool) (means error, unclear bool) {
	code, unknown := errclass.Of(err, acked)
	return code.Err, unknown
}

// invalid formats an error that is sent to the client with status 400.
func invalid(format string, args ...any) error {
	return validate.Invalid(format, args...)
}

// failure is an error with the details needed for its problem document.
type failure struct {
	err   error
	key   []byte    // nil if the error is not about one key
	write bool      // whether the operation was a write
	acked bool      // whether any replica acknowledged the write
	until time.Time // the latest timestamp that the write can still get

	unknown bool // The write's outcome is unknown, although err does not say so.
}

func (f failure) Error() string { return f.err.Error() }
func (f failure) Unwrap() error { return f.err }

// asFailure returns the failure in err's chain, or wraps err in a new one.
func asFailure(err error) failure {
	if f := (failure{}); errors.As(err, &f) {
		return f
	}
	return failure{err: err}
}

// failureOf builds a failure from the reply to a failed operation.
func failureOf(op *kv.Op, reply *node.Reply, session *service.Session) failure {
	write := op.Verb.IsWrite()
	return failure{err: reply.Err, key: op.Key, write: write, acked: write && reply.Receipt.Answered > 0, until: latestTimestamp(session.Deadline())}
}

// ownTitle lists the errors that use their own text as the problem's title. The title of client.ErrUnavailable
// would wrongly blame the replicas.
func ownTitle() []error {
	return []error{node.ErrNotReady, peer.ErrLate, peer.ErrClock, kv.ErrClockCeiling}
}

// problem returns the document for a failure.
func (s *Server) problem(r *http.Request, f failure) client.Problem {
	f = f.blameRevocation(r)
	s.service.Sizes.Note("http", f.err)
	code, unknown := f.classify()
	p := client.Problem{
		Type: urnPrefix + code.Name, Title: code.Err.Error(), Status: code.Status,
		Detail: shorten.Error(f.err), Instance: s.quotedPath(r),
		Code: code.Name, Node: s.name, Retryable: code.Retryable,
	}
	for _, err := range ownTitle() {
		if errors.Is(f.err, err) && code.Err == client.ErrUnavailable { //nolint:errorlint // a row of the table
			p.Title = err.Error()
			break
		}
	}
	for _, err := range []error{feature.ErrDisabled, service.ErrFailed, profile.ErrInProgress} {
		if errors.Is(f.err, err) { // The title of its code names another cause.
			p.Title = err.Error()
		}
	}
	p.Detail = withoutTitle(p.Detail, p.Title)
	if len(f.key) <= s.maxRepeated() { // A shortened key would be another key.
		p.Key, p.KeyB64 = textOrBytes(f.key)
	}
	if unknown {
		p.Detail = errclass.UnknownOutcome(p.Detail)
		p.Applied = "unknown"
		p.Until = f.until
	}
	if code.Status == http.StatusInternalServerError {
		s.logger.Error("request failed", "method", r.Method, "path", p.Instance, "error", shorten.Text(f.Error()))
	}
	return p
}

// maxRepeated is the length in bytes up to which a problem repeats a key or path exactly. Valid ones are well below it.
func (s *Server) maxRepeated() int { return 2 * s.limits.Key }

// quotedPath returns a request's escaped path, which it shortens if necessary.
func (s *Server) quotedPath(r *http.Request) string {
	if len(r.URL.Path) > s.maxRepeated() {
		return shorten.Text(r.URL.EscapedPath())
	}
	return r.URL.EscapedPath()
}

// withoutTitle removes title from the start or end of an error's text, so that a problem does not repeat it.
func withoutTitle(text, title string) string {
	if text == title {
		return ""
	}
	return strings.TrimSuffix(strings.TrimPrefix(text, title+": "), ": "+title)
}

// fail sends err as a problem document. The response must not have started.
func (s *Server) fail(w http.ResponseWriter, r *http.Request, err error) {
	p := s.problem(r, asFailure(err))
	s.writeProblem(w, p.Status, p.Code, p)
}

// writeProblem writes a problem, or a document that extends one.
func (s *Server) writeProblem(w http.ResponseWriter, status int, code string, document any) {
	body, err := marshal(document)
	if err != nil {
		s.logger.Error("problem could not be encoded", "code", code, "error", err)
		body = []byte("\n")
	}
	h := w.Header()
	h["Content-Type"] = valueProblem
	delete(h, "Content-Length")
	delete(h, "Trailer")
	switch status {
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		h["Retry-After"] = valueOne
	case http.StatusUnauthorized:
		h["Www-Authenticate"] = valueBearer
	}
	w.WriteHeader(status)
	s.write(w, body)
}

// write sends body. A failure means that the client has disconnected, so it is logged only at debug level.
func (s *Server) write(w http.ResponseWriter, body []byte) {
	if _, err := w.Write(body); err != nil {
		s.logger.Debug("response not written", "error", err)
	}
}
