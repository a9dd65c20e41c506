package client

import (
	"context"
	"errors"
	"fmt"
)

// failures collects the failed attempts of one request.
type failures struct {
	last    *failure
	telling *failure // the latest of those that say most
	unclear *failure // the latest that may have been applied, or nil
}

// detail ranks a failure by how much it says about its cause.
type detail int

const (
	noResponse detail = iota
	proxyResponse
	nodeResponse
)

func (f *failure) detail() detail {
	p, isResponse := errors.AsType[*Problem](f.err)
	switch {
	case !isResponse:
		return noResponse
	case p.Node == "":
		return proxyResponse
	}
	return nodeResponse
}

// isUnavailable reports whether a node has said that it cannot serve the request. f may be nil.
func (f *failure) isUnavailable() bool {
	return f != nil && f.detail() == nodeResponse && errors.Is(f.err, ErrUnavailable)
}

func (s *failures) add(f *failure) {
	s.last = f
	if f.unclear {
		s.unclear = f
	}
	if s.telling == nil || !f.again || f.detail() >= s.telling.detail() {
		s.telling = f
	}
}

// err returns the request's error. It also matches ctx.Err() if ctx is done, and ErrUnclear if a write may have
// been applied.
func (s *failures) err(ctx context.Context, write bool) error {
	isUnclear := write && s.unclear != nil
	err := s.last.err
	switch {
	case isUnclear:
		err = s.unclearCause()
	case s.telling != s.last:
		err = &attemptsError{telling: s.telling.err, last: s.last.err}
	}
	if end := ctx.Err(); end != nil && !errors.Is(err, end) {
		err = fmt.Errorf("%w: %w", end, err)
	}
	if isUnclear {
		err = fmt.Errorf("%w: %w", ErrUnclear, err)
	}
	return err
}

// unclearCause returns the error of the latest attempt that may have been applied. It neither matches nor quotes
// that of another attempt, which could say that nothing was changed, or that the outcome is settled sooner.
func (s *failures) unclearCause() error {
	switch {
	case s.last != s.unclear:
		return fmt.Errorf("%w (a later attempt: %s)", s.unclear.err, s.last.summary())
	case s.telling != s.unclear:
		return fmt.Errorf("%w (an earlier attempt: %s)", s.unclear.err, s.telling.summary())
	}
	return s.unclear.err
}

// summary names the cause of a failure, without what a node has said about its effect.
func (f *failure) summary() string {
	if p, isResponse := errors.AsType[*Problem](f.err); isResponse {
		return p.Title
	}
	return f.err.Error()
}

// attemptsError is the error of a request whose last attempt says less than an earlier one. It matches both.
type attemptsError struct{ telling, last error }

func (e *attemptsError) Error() string {
	return fmt.Sprintf("%v (last attempt: %v)", e.telling, e.last)
}

// Unwrap returns the last error first, so that errors.As prefers it.
func (e *attemptsError) Unwrap() []error { return []error{e.last, e.telling} }

// LastAttempt returns the error of the last attempt, which decides the exit code of thunderdb status.
func (e *attemptsError) LastAttempt() error { return e.last }
