package ingest

import (
	"errors"
	"fmt"
	"slices"
)

type doubt struct {
	error
	format string
	args   []any
}

func (d doubt) Unwrap() error { return d.error }

// choice returns the first choice that the doubt offers, or the zero Layout.
func (d doubt) choice() Layout {
	for _, arg := range d.args {
		if choice, ok := arg.(Layout); ok {
			return choice
		}
	}
	return Layout{}
}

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
	if d.choice() == (Layout{}) {
		return nil
	}
	args := slices.Clone(d.args)
	for i, arg := range args {
		if choice, ok := arg.(Layout); ok {
			args[i] = spell(choice)
		}
	}
	return Doubtf(d.format, args...)
}

// IsDoubt reports whether err is from Doubtf.
func IsDoubt(err error) bool {
	_, ok := errors.AsType[doubt](err)
	return ok
}
