package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// Keys, values, names and errors come from other people, and a terminal obeys the control characters in
// them. So all output to a terminal passes through a screen. Code that draws writes to unescaped(w),
// and must pass any other text through escapeFor. Output to pipes and files is never changed.

// screen is a terminal on which control characters are shown as escapes. It is safe for concurrent use.
type screen struct {
	file *os.File

	mu      sync.Mutex // guards out and partial
	out     io.Writer  // It is file, or a queue in front of it.
	partial string     // the start of a character that the next write may complete
}

// protect returns a screen if w is a terminal, and otherwise w. Call flush after the last write.
func protect(w io.Writer) (_ io.Writer, flush func()) {
	if !isTerminal(w) {
		return w, func() {}
	}
	s := &screen{file: unescaped(w).(*os.File), out: unescaped(w)}
	return s, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		_, _ = io.WriteString(s.out, escapeControls(s.partial)) // there is nowhere left to report an error
	}
}

func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	text := s.partial + string(p)
	end := len(text)
	for i := max(0, end-utf8.UTFMax+1); i < end; i++ {
		if !utf8.FullRuneInString(text[i:]) {
			end = i
		}
	}
	s.partial = strings.Clone(text[end:])
	if _, err := io.WriteString(s.out, escapeControls(text[:end])); err != nil {
		return 0, err
	}
	return len(p), nil
}

// divert returns a replacement for w, a result of protect, that writes to queue. A screen stays a screen.
func divert(w, queue io.Writer) io.Writer {
	s, ok := w.(*screen)
	if !ok {
		return queue
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.out = queue
	return s
}

// unescaped returns the terminal behind a screen, or else w.
func unescaped(w io.Writer) io.Writer {
	if s, ok := w.(*screen); ok {
		return s.file
	}
	return w
}

// escapeFor returns text as w would show it.
func escapeFor(w io.Writer, text string) string {
	if isTerminal(w) {
		return escapeControls(text)
	}
	return text
}

// escapeControls replaces control characters other than tabs and line ends, and the characters that
// reorder text, with \uXXXX, which keeps JSON valid. Invalid UTF-8 becomes \xXX.
func escapeControls(text string) string {
	var out strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&out, `\x%02x`, text[0])
		case r == '\n', r == '\t', strings.HasPrefix(text, "\r\n"):
			out.WriteRune(r)
		case unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp):
			fmt.Fprintf(&out, `\u%04x`, r)
		default:
			out.WriteRune(r)
		}
		text = text[size:]
	}
	return out.String()
}
