// Package shorten bounds the text of errors and log fields, which may repeat input of any length. It removes the
// middle of a text, because the start names the operation, and the end has the cause or the advice.
package shorten

import (
	"errors"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	// maxText is the length in bytes up to which a text is left unchanged.
	maxText = 1024
	// maxQuoted is the length in bytes of each quoted string in a longer text.
	maxQuoted = 128
	ellipsis  = "..."
)

// Error returns the [Text] of an error, or its whole text if it comes from [Keep].
func Error(err error) string {
	if IsKept(err) {
		return err.Error()
	}
	return Text(err.Error())
}

// Text returns a message of at most 1,024 bytes. It shortens the strings in double quotes first, so that the
// words between them remain.
func Text(text string) string {
	if len(text) <= maxText {
		return text
	}
	var short strings.Builder
	for {
		start := strings.IndexByte(text, '"')
		if start < 0 {
			break
		}
		quoted, err := strconv.QuotedPrefix(text[start:])
		if err != nil {
			break
		}
		short.WriteString(text[:start])
		short.WriteString(To(quoted, maxQuoted))
		text = text[start+len(quoted):]
	}
	return To(short.String()+text, maxText)
}

// To replaces the middle of a text with "..." if it has more than limit bytes, which must be at least 3. It cuts
// only between UTF-8 sequences.
func To(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	kept := (limit - len(ellipsis)) / 2
	headEnd := boundary(text, kept, -1)
	tailStart := boundary(text, len(text)-kept, 1)
	return text[:headEnd] + ellipsis + text[tailStart:]
}

// boundary returns the nearest start of a UTF-8 sequence in the direction of step. In binary data, it may return at.
func boundary(text string, at, step int) int {
	for distance := range utf8.UTFMax {
		if i := at + distance*step; i <= 0 || i >= len(text) || utf8.RuneStart(text[i]) {
			return i
		}
	}
	return at
}

// kept is an error whose text must not be shortened.
type kept struct{ error }

func (k kept) Unwrap() error { return k.error }

// Keep exempts an error, and those that wrap it, from [Error]. It is for a text that a client has chosen, such as the
// error of a script. An error that needs no exemption is returned unchanged.
func Keep(err error) error {
	if len(err.Error()) <= maxText {
		return err
	}
	return kept{err}
}

// IsKept reports whether [Keep] has exempted an error.
func IsKept(err error) bool {
	_, ok := errors.AsType[kept](err)
	return ok
}
