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

// maxColumns is the maximum line width of messages.
const maxColumns = 100

// isTerminal reports whether a reader or writer is a terminal.
func isTerminal(rw any) bool {
	if _, ok := rw.(*screen); ok {
		return true
	}
	f, ok := rw.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// fit wraps text to the terminal's width and escapes control characters, if w is a terminal. Text for a pipe or
// file is returned unchanged.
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
		if !strings.HasPrefix(line, suggestionStart) {
			lines[i] = wrap(line, columns)
		}
	}
	return strings.Join(lines, "\n")
}

// wrap breaks a line at spaces into lines of at most columns characters. It does not split longer words.
func wrap(line string, columns int) string {
	var done strings.Builder
	for utf8.RuneCountInString(line) > columns {
		end := len(string([]rune(line)[:columns+1]))
		space := strings.LastIndexByte(line[:end], ' ')
		if space <= 0 {
			space = strings.IndexByte(line, ' ')
			if space <= 0 {
				break
			}
		}
		done.WriteString(line[:space] + "\n")
		line = line[space+1:]
	}
	return done.String() + line
}

// paint colors text if standard output is a terminal and NO_COLOR is not set.
func paint(text string, as ...color.Attribute) string { return color.New(as...).Sprint(text) }

// ago formats the time elapsed since at, such as "12 s ago".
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

// errNotConfirmed is returned if the user does not confirm at a prompt.
var errNotConfirmed = errors.New("not confirmed: nothing was done")

// ask prints a warning, and prompts the user to confirm by typing word. Any other answer, or Ctrl-C, returns
// errNotConfirmed.
func ask(cmd *cobra.Command, warning, word string) error {
	out := cmd.ErrOrStderr()
	if _, err := fmt.Fprintf(out, "%s\nType %q to continue: ", fit(out, warning), word); err != nil {
		return err
	}
	typed := make(chan error, 1)
	go func() { // A read cannot be interrupted, so this goroutine may run until the process exits.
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
		_, _ = fmt.Fprintln(out) // Start a new line for the error.
		return errNotConfirmed
	}
}
