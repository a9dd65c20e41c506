package ingest

import (
	"bytes"
	"iter"
)

// PeekFirst returns a copy of the start of the next line, without consuming it. Read errors are left
// for the next read to report.
func (l *Lines) PeekFirst() []byte {
	l.hold()
	defer l.rewind(l.number)
	piece, _, _ := l.piece()
	return bytes.Clone(piece[:min(len(piece), SampleBytes)])
}

// Ahead yields the start of each line within the next SampleBytes, without its ending, and whether the line is within
// the size limit. It consumes no line, and leaves read errors for the next read to report.
func (l *Lines) Ahead() iter.Seq2[string, bool] {
	return func(yield func(string, bool) bool) {
		l.hold()
		defer l.rewind(l.number)
		for l.held < SampleBytes {
			piece, ends, err := l.piece()
			if err != nil || !yield(sampleText(piece), ends) || !ends {
				return
			}
		}
	}
}
