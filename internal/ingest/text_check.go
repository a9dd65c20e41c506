package ingest

import (
	"bytes"
	"io"

	"github.com/thunderdb/thunderdb/internal/base/charset"
)

// CheckText returns a reader that passes text on unchanged, and stops with a doubt before a line that [Text] may misread.
func CheckText(input io.Reader) io.Reader {
	return &textCheck{text: NewText(NewLines(input, nil, MaxRecordBytes), false)}
}

type textCheck struct {
	text *Text
	out  bytes.Buffer
	err  error
}

// Read implements io.Reader.
func (c *textCheck) Read(p []byte) (int, error) {
	for c.err == nil && (c.out.Len() == 0 || c.out.Len() < len(p) && c.text.lines.Ready()) {
		c.err = c.pass()
	}
	return drain(&c.out, p, c.err)
}

// pass copies a line, or a piece of a long one.
func (c *textCheck) pass() error {
	lines := c.text.lines
	begins := !lines.within
	piece, ends, err := lines.next()
	if err != nil {
		return err
	}
	before := c.out.Len()
	c.out.Write(piece)
	if !begins || !ends {
		return nil
	}
	if _, err := c.text.split(trimEnd(bytes.TrimLeft(piece, charset.Mark))); IsDoubt(err) {
		c.out.Truncate(before)
		return err
	}
	return nil
}
