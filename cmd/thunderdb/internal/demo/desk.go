package demo

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"golang.org/x/term"
)

// desk is the demo's text interface. On a terminal, it offers a line editor whose prompt shows live statistics.
// Otherwise it reads and writes plain lines. It is safe for concurrent use.
type desk struct {
	in  io.Reader
	out io.Writer

	mu   sync.Mutex     // guards what follows
	term *term.Terminal // nil unless the terminal is in raw mode
}

// open puts the terminal, if there is one, into raw mode until the returned function is called. In raw mode,
// Ctrl-C arrives as input instead of raising a signal.
func (d *desk) open() (end func()) {
	in, ok := d.in.(*os.File)
	out, isFile := d.out.(*os.File)
	if !ok || !isFile || !term.IsTerminal(int(in.Fd())) || !term.IsTerminal(int(out.Fd())) {
		return func() {}
	}
	was, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return func() {}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.term = term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{d.in, d.out}, "> ")
	return func() {
		d.prompt("")
		d.mu.Lock()
		defer d.mu.Unlock()
		d.term = nil
		_ = term.Restore(int(in.Fd()), was)
	}
}

// say prints a message.
func (d *desk) say(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := d.out
	if d.term != nil {
		out = d.term
	}
	_, _ = fmt.Fprintf(out, format+"\n", args...)
}

// prompt replaces the prompt and redraws the input line.
func (d *desk) prompt(text string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.term == nil {
		return
	}
	if width, height, err := term.GetSize(int(d.in.(*os.File).Fd())); err == nil {
		_ = d.term.SetSize(width, height)
	}
	d.term.SetPrompt(text)
	_, _ = d.term.Write(nil) // An empty write redraws the line.
}

// lines returns a channel of input lines. On a terminal, Ctrl-C or Ctrl-D closes it. Otherwise it is never
// closed, so that a demo without standard input keeps running.
func (d *desk) lines() <-chan string {
	lines := make(chan string)
	d.mu.Lock()
	terminal := d.term
	d.mu.Unlock()
	go func() { // A read cannot be interrupted, so this goroutine may run until the process exits.
		if terminal == nil {
			for scan := bufio.NewScanner(d.in); scan.Scan(); {
				lines <- scan.Text()
			}
			return
		}
		defer close(lines)
		for {
			line, err := terminal.ReadLine()
			if err != nil && !errors.Is(err, term.ErrPasteIndicator) {
				return
			}
			lines <- line
		}
	}()
	return lines
}
