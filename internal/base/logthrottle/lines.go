package logthrottle

import (
	"bytes"
	"io"
)

// Lines throttles a library's log output. It forwards each kind of message at most once per Pause. Every Write
// must be one complete line.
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

// kindOf returns the constant start of a log message, without details such as addresses or names.
func kindOf(line []byte) string {
	_, text, _ := bytes.Cut(line, []byte(": ")) // Skip the library's name.
	if end := bytes.IndexAny(text, ":'(="); end >= 0 {
		text = text[:end]
	}
	return string(text)
}
