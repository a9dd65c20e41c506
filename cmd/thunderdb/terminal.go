package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/fatih/color"
	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// maxColumns is how wide what people read may be.
const maxColumns = 100

// isTerminal reports whether a reader or writer is a terminal.
func isTerminal(rw any) bool {
	if _, ok := rw.(*screen); ok {
		return true
	}
	f, ok := rw.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// fit breaks the lines of a text that w is too narrow for, if it is a terminal: programs get them whole.
func fit(w io.Writer, text string) string {
	if !isTerminal(w) {
		return text
	}
	columns := maxColumns
	if width, _, err := term.GetSize(int(unescaped(w).(*os.File).Fd())); err == nil && width > 0 {
		columns = min(columns, width)
	}
	lines := strings.Split(escapeControls(text), "\n")
	for i, line := range lines {
		lines[i] = wrap(line, columns)
	}
	return strings.Join(lines, "\n")
}

// wrap breaks a line at spaces, so that each part has so many characters at most, if its words are that short.
func wrap(line string, columns int) string {
	var done strings.Builder
	for utf8.RuneCountInString(line) > columns {
		end := len(string([]rune(line)[:columns+1]))
		space := strings.LastIndexByte(line[:end], ' ')
		if space <= 0 {
			if space = strings.IndexByte(line, ' '); space <= 0 {
				break
			}
		}
		done.WriteString(line[:space] + "\n")
		line = line[space+1:]
	}
	return done.String() + line
}

// paint colours a text of standard output where that is a terminal and NO_COLOR is not set.
func paint(text string, as ...color.Attribute) string { return color.New(as...).Sprint(text) }

// ago says how long something is past, as in 12 s ago.
func ago(at, now time.Time) string {
	past := max(0, now.Sub(at))
	switch {
	case past < time.Minute:
		return fmt.Sprintf("%d s ago", past/time.Second)
	case past < time.Hour:
		return fmt.Sprintf("%d min ago", past/time.Minute)
	case past < 48*time.Hour:
		return fmt.Sprintf("%d h ago", past/time.Hour)
	}
	return fmt.Sprintf("%d days ago", past/(24*time.Hour))
}

// errNotConfirmed is returned where a question was not answered as it had to
// be.
var errNotConfirmed = errors.New("not confirmed: nothing was done")

// ask prints a warning, and returns nil where the line that is typed then is
// word. Ctrl-C is an answer, too.
func ask(cmd *cobra.Command, warning, word string) error {
	out := cmd.ErrOrStderr()
	if _, err := fmt.Fprintf(out, "%s\nType %q to continue: ", fit(out, warning), word); err != nil {
		return err
	}
	typed := make(chan error, 1)
	go func() { // it may end with the process, for nothing interrupts a read
		line, err := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
		switch {
		case err != nil && !errors.Is(err, io.EOF):
			err = fmt.Errorf("read the answer: %w", err)
		case strings.TrimSpace(line) != word:
			err = errNotConfirmed
		default:
			err = nil
		}
		typed <- err
	}()
	select {
	case err := <-typed:
		return err
	case <-cmd.Context().Done():
		_, _ = fmt.Fprintln(out) // the error begins a line
		return errNotConfirmed
	}
}
