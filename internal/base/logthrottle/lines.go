package logthrottle

import (
	"bytes"
	"io"
)

// Lines passes on the lines that a library logs, each written at once: those of one kind at
// most once within Pause.
type Lines struct {
	To io.Writer

	throttle Throttle
}

// Write implements io.Writer for one line.
func (l *Lines) Write(line []byte) (int, error) {
	if !l.throttle.Allow(kindOf(line)) {
		return len(line), nil
	}
	return l.To.Write(line)
}

// kindOf returns what a line has in common with others that tell the same of somebody
// else.
func kindOf(line []byte) string {
	_, text, _ := bytes.Cut(line, []byte(": ")) // after the name of the library
	if end := bytes.IndexAny(text, ":'(="); end >= 0 {
		text = text[:end]
	}
	return string(text)
}
