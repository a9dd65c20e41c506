package ingest

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
)

type doubt struct {
	error
	format string
	args   []any
}

func (d doubt) Unwrap() error { return d.error }

// Doubtf returns an error that stops an import, because the input may be misread or lose data from there on. Its text
// should name the line, the cause and the flag that settles it. A reader that returns it has returned only whole lines.
//
// An argument of type [Layout] is a choice that settles the doubt. It appears as a flag of import, unless [Reword] is called.
func Doubtf(format string, args ...any) error {
	return doubt{fmt.Errorf(format, args...), format, args}
}

// Reword returns the doubt in err with its choices in the terms of another interface than the command. spell gets a Layout
// with one setting; a choice about spaces also has the delimiter. Reword returns nil if err offers no choice.
func Reword(err error, spell func(choice Layout) string) error {
	d, _ := errors.AsType[doubt](err)
	args := slices.Clone(d.args)
	hasChoices := false
	for i, arg := range args {
		if choice, ok := arg.(Layout); ok {
			args[i] = spell(choice)
			hasChoices = true
		}
	}
	if !hasChoices {
		return nil
	}
	return Doubtf(d.format, args...)
}

// IsDoubt reports whether err is from Doubtf.
func IsDoubt(err error) bool {
	_, ok := errors.AsType[doubt](err)
	return ok
}

// Undoubted reads an input up to its first doubt, and then ends normally. So an import finishes the earlier records, and
// its totals are exact.
type Undoubted struct {
	input io.Reader
	doubt atomic.Pointer[error]
}

// UntilDoubt returns an Undoubted that reads input.
func UntilDoubt(input io.Reader) *Undoubted { return &Undoubted{input: input} }

// Read implements io.Reader.
func (u *Undoubted) Read(p []byte) (int, error) {
	n, err := u.input.Read(p)
	if IsDoubt(err) {
		u.doubt.Store(&err)
		return n, io.EOF
	}
	return n, err
}

// Doubt returns the doubt that has ended the input, or nil. It may be called during a Read.
func (u *Undoubted) Doubt() error {
	if err := u.doubt.Load(); err != nil {
		return *err
	}
	return nil
}
