package ingest

import (
	"bytes"
	"io"

	"github.com/thunderdb/thunderdb/internal/base/charset"
)

// CheckText returns a reader that passes text on unchanged, and stops with a doubt before a line that [Text] may misread.
func CheckText(input io.Reader) io.Reader {
	text := NewText(NewLines(input, nil, MaxRecordBytes), false)
	return CheckLines(text.lines, func(line []byte) error {
		if _, err := text.split(line); IsDoubt(err) {
			return err
		}
		return nil
	})
}

// CheckLines returns a reader that passes lines on unchanged, and stops before the first for which check fails.
func CheckLines(lines *Lines, check func(line []byte) error) io.Reader {
	return &lineCheck{lines: lines, check: check}
}

type lineCheck struct {
	lines *Lines
	check func(line []byte) error
	out   bytes.Buffer
	err   error
}

// Read implements io.Reader.
func (c *lineCheck) Read(p []byte) (int, error) {
	for c.err == nil && shouldFill(&c.out, len(p), c.lines) {
		c.err = c.pass()
	}
	return drain(&c.out, p, c.err)
}

// pass copies a line, or a piece of a long one.
func (c *lineCheck) pass() error {
	begins := !c.lines.within
	piece, ends, err := c.lines.next()
	if err != nil {
		return err
	}
	before := c.out.Len()
	c.out.Write(piece)
	if !begins || !ends {
		return nil
	}
	if err := c.check(trimEnd(bytes.TrimLeft(piece, charset.Mark))); err != nil {
		c.out.Truncate(before)
		return err
	}
	return nil
}
