package main

import (
	"errors"
	"fmt"
	"sync"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

// notCopied starts a line about something that --skip-unsupported has left out.
const notCopied = "not copied: "

// importReport shows the progress of an import, and the records that the node or the input's reader rejects. It is
// safe for concurrent use.
type importReport struct {
	in *input

	mu       sync.Mutex // guards the fields below
	bar      *progress
	rejected int64  // the records that the node never saw
	short    int64  // those of them that are rows of several fields, but too few
	header   string // as in BulkLine.SkippedHeader
	finished bool   // The input may still be read after a failed import.
}

func (r *importReport) show(l client.BulkLine) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case l.Line > 0:
		r.bar.message(fmt.Sprintf("%s %d: %s", r.in.unit, l.Line, l.Error))
	case l.Error != "":
		r.bar.message(l.Error)
	default:
		r.bar.update(r.in.read.Load(), l.Stored, l.Failed+r.rejected)
	}
}

func (r *importReport) reject(position int64, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.finished {
		r.rejected++
		if width, ok := errors.AsType[ingest.WidthError](err); ok && width.Found > 1 && width.Found < width.Needed {
			r.short++
		}
		r.bar.message(fmt.Sprintf("%s %d: %v", r.in.unit, position, err))
	}
}

func (r *importReport) skip(what string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.finished {
		r.bar.message(notCopied + what)
	}
}

func (r *importReport) noteHeader(header string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.header = header
}

// finish adds what the input's reader has rejected and skipped to the node's totals.
func (r *importReport) finish(totals *client.BulkLine) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finished = true
	r.bar.finish()
	totals.SkippedHeader = r.header
	totals.Read += r.rejected
	totals.Failed += r.rejected
}

// shortRowsAdvice returns advice if the table seems to omit empty fields, and nil otherwise. A single short row may be
// truncated, and the flag would also store a rejected line of one field, which may be a note.
func (r *importReport) shortRowsAdvice() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.short < 2 || r.short < r.rejected {
		return nil
	}
	return errors.New("if the missing fields are empty, import with --short-rows")
}
