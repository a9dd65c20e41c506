package httpapi

import (
	"context"
	"errors"
	"net/http"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
)

// revocation is the error of a request that its token no longer allows. It wraps the error that a new request would get.
type revocation struct{ denial error }

func (e revocation) Unwrap() error { return e.denial }

func (e revocation) Error() string {
	switch {
	case errors.Is(e.denial, errNoToken):
		return "the node began to require a token during the request"
	case errors.Is(e.denial, client.ErrUnauthorized):
		return "the token was revoked during the request"
	}
	return "the token lost a permission during the request: " + e.denial.Error()
}

func isRevocation(err error) bool {
	_, ok := errors.AsType[revocation](err)
	return ok
}

// revocationOf returns the revocation that has ended a request, or nil.
func revocationOf(r *http.Request) error {
	if cause := context.Cause(httpconn.Context(r)); isRevocation(cause) {
		return cause
	}
	return nil
}

// blameRevocation replaces the error of a request that a revocation has ended, because it is only a consequence. A write
// with an unknown outcome remains one.
func (f failure) blameRevocation(r *http.Request) failure {
	if cause := revocationOf(r); cause != nil {
		_, f.unknown = f.classify()
		f.err = cause
	}
	return f
}
