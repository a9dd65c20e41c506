package ingest

import (
	"bytes"
	"errors"
	"io"
	"iter"

	"github.com/thunderdb/thunderdb/internal/base/charset"
)

// This file lets detection read lines ahead without consuming them.

// SampleRows and SampleBytes limit how far detection reads ahead.
const (
	SampleRows  = 20
	SampleBytes = 64 << 10
)

// position is a place between two lines to which Lines can return.
type position struct {
	number  int64
	held    int
	holding bool
}

// hold keeps the following lines in the buffer, until rewind or release is called with its result. Holds may be nested.
func (l *Lines) hold() position {
	here := position{l.number, l.held, l.holding}
	l.holding = true
	return here
}

// release ends a hold, and stays after the lines that were read.
func (l *Lines) release(start position) {
	l.holding = start.holding
	if !l.holding {
		l.held = 0
	}
}

// rewind ends a hold, and returns to its start.
func (l *Lines) rewind(start position) {
	l.begin -= l.held - start.held
	l.held = start.held
	l.number = start.number
	l.within = false
	l.release(start)
}

// atMark reports whether the next line begins with a byte order mark, and so starts a file.
func (l *Lines) atMark() bool {
	for l.end-l.begin < len(charset.Mark) && l.err == nil && !l.Ready() {
		l.fill()
	}
	return bytes.HasPrefix(l.buf[l.begin:l.end], []byte(charset.Mark))
}

// firstDoubt calls read for the lines within SampleBytes that have already arrived, and returns its first doubt. It consumes no line.
func (l *Lines) firstDoubt(read func() error) error {
	start := l.hold()
	defer l.rewind(start)
	hasFinalLine := func() bool { return errors.Is(l.err, io.EOF) && l.begin < l.end }
	for l.Ready() || hasFinalLine() {
		if err := read(); IsDoubt(err) {
			return err
		}
		if l.held-start.held >= SampleBytes {
			break
		}
	}
	return nil
}

// PeekFirst returns a copy of the start of the next line, without consuming it. Read errors are left
// for the next read to report.
func (l *Lines) PeekFirst() []byte {
	defer l.rewind(l.hold())
	piece, _, _ := l.piece()
	return bytes.Clone(piece[:min(len(piece), SampleBytes)])
}

// Ahead yields the start of each line within the next SampleBytes, without its ending, and whether the line is within
// the size limit. It consumes no line, and leaves read errors for the next read to report.
func (l *Lines) Ahead() iter.Seq2[string, bool] {
	return func(yield func(string, bool) bool) {
		start := l.hold()
		defer l.rewind(start)
		for l.held-start.held < SampleBytes {
			piece, ends, err := l.piece()
			if err != nil || !yield(string(trimEnd(piece[:min(len(piece), SampleBytes)])), ends) || !ends {
				return
			}
		}
	}
}
