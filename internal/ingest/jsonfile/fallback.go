package jsonfile

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
)

// lineFallback reads from a flattener up to a syntax error, and then the rest of the input as it is. The reader of its
// lines rejects the faulty ones.
type lineFallback struct {
	flattener *flattener
	rest      io.Reader // nil before the error
}

// Read implements io.Reader.
func (l *lineFallback) Read(p []byte) (int, error) {
	if l.rest != nil {
		return l.rest.Read(p)
	}
	f := l.flattener
	n, err := f.Read(p)
	if !isSyntaxError(err) {
		return n, err
	}
	unclosed := ""
	if f.isNested() {
		unclosed = "[\n" // Otherwise a missing bracket or comma might leave no line to reject.
	}
	l.rest = io.MultiReader(strings.NewReader(unclosed), f.unread(), f.input.R)
	return l.rest.Read(p)
}

// isSyntaxError is also true if the input itself fails with io.ErrUnexpectedEOF. It does so again when the rest is read.
func isSyntaxError(err error) bool {
	_, isInvalid := errors.AsType[*json.SyntaxError](err)
	return isInvalid || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, errAfterEnd)
}
