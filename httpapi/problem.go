package httpapi

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/errclass"
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// urnPrefix begins the type of every problem; its code follows.
const urnPrefix = "urn:thunderdb:problem:"

// classify returns the code for a failure, and whether it is a write with an unknown outcome.
func (f failure) classify() (code client.Code, unknown bool) {
	code, unknown = errclass.Of(f.err, f.acked)
	return code, unknown && f.write
}

// describe returns a failure's text for responses that are not problem documents. If the outcome
// is unknown, it also returns the time until which the write may still start.
func (f failure) describe() (text string, until time.Time) {
	if _, unknown := f.classify(); unknown {
		return f.Error() + "; it may or may not have been stored", f.until
	}
	return f.Error(), time.Time{}
}

// Meaning returns the error of package client that corresponds to an error of the node, and
// whether a write that failed with it may have been applied. acked says that a replica
// acknowledged the write.
func Meaning(err error, acked bool) (means error, unclear bool) {
	code, unknown := errclass.Of(err, acked)
	return code.Err, unknown
}

// invalid returns an error that is answered with 400 and its text.
func invalid(format string, args ...any) error {
	return validate.Invalid(format, args...)
}

// failure is an error with what else a problem tells of it.
type failure struct {
	err   error
	key   []byte    // nil where no key is concerned
	write bool      // whether it was to change something
	acked bool      // whether a replica has acknowledged that
	until time.Time // how long a write may still be begun: see until
}

func (f failure) Error() string { return f.err.Error() }
func (f failure) Unwrap() error { return f.err }

// asFailure returns the failure that err is, or a new one.
func asFailure(err error) failure {
	if f := (failure{}); errors.As(err, &f) {
		return f
	}
	return failure{err: err}
}

// failureOf returns the failure of an operation of a session.
func failureOf(op *kv.Op, reply *node.Reply, session *service.Session) failure {
	write := op.Verb.IsWrite()
	return failure{err: reply.Err, key: op.Key, write: write, acked: write && reply.Receipt.Answered > 0, until: over(session.Deadline())}
}

// ownTitle are errors of which the table's title, which is about replicas,
// would say the wrong thing.
func ownTitle() []error {
	return []error{node.ErrNotReady, peer.ErrLate, peer.ErrClock, kv.ErrClockCeiling}
}

// problem returns the document for a failure.
func (s *Server) problem(r *http.Request, f failure) client.Problem {
	s.service.Sizes.Note("http", f.err)
	code, unknown := f.classify()
	p := client.Problem{
		Type: urnPrefix + code.Name, Title: code.Err.Error(), Status: code.Status,
		Detail: f.err.Error(), Instance: r.URL.EscapedPath(),
		Code: code.Name, Node: s.name, Retryable: code.Retryable,
	}
	for _, err := range ownTitle() {
		if errors.Is(f.err, err) && code.Err == client.ErrUnavailable { //nolint:errorlint // a row of the table
			p.Title = err.Error()
			break
		}
	}
	if errors.Is(f.err, feature.ErrDisabled) { // its code's title blames the store
		p.Title = feature.ErrDisabled.Error()
	}
	if errors.Is(f.err, service.ErrFailed) {
		p.Title = service.ErrFailed.Error()
	}
	p.Detail = withoutTitle(p.Detail, p.Title)
	p.Key, p.KeyB64 = textOrBytes(f.key)
	if unknown {
		p.Applied, p.Until = "unknown", f.until
	}
	if code.Status == http.StatusInternalServerError {
		s.logger.Error("request failed", "method", r.Method, "path", p.Instance, "error", f.err)
	}
	return p
}

// withoutTitle returns what an error's text says beyond the title that stands
// before it.
func withoutTitle(text, title string) string {
	if text == title {
		return ""
	}
	return strings.TrimSuffix(strings.TrimPrefix(text, title+": "), ": "+title)
}

// fail answers with the problem of an error. Nothing may have been written before.
func (s *Server) fail(w http.ResponseWriter, r *http.Request, err error) {
	p := s.problem(r, asFailure(err))
	s.writeProblem(w, p.Status, p.Code, p)
}

// writeProblem writes a problem, or a document that extends one.
func (s *Server) writeProblem(w http.ResponseWriter, status int, code string, document any) {
	body, err := json.Marshal(document)
	if err != nil {
		s.logger.Error("problem could not be encoded", "code", code, "error", err)
		body = nil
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
	s.write(w, append(body, '\n'))
}

// write writes body. That the client has gone is for the debug log only.
func (s *Server) write(w http.ResponseWriter, body []byte) {
	if _, err := w.Write(body); err != nil {
		s.logger.Debug("response not written", "error", err)
	}
}
