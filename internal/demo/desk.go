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

// desk is where a person sits: a terminal with a line that is written to, and begins with how it goes.
// If it is no terminal, it is lines in and out. It is safe for concurrent use.
type desk struct {
	in  io.Reader
	out io.Writer

	mu   sync.Mutex     // guards what follows
	term *term.Terminal // nil while it is not open
}

// open takes the terminal, if it is one, until the function that it returns is called. Meanwhile
// Ctrl-C is a key, and no signal.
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

// prompt draws what stands before the line that is written.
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
	_, _ = d.term.Write(nil) // which draws it
}

// lines returns the lines that are written. On a terminal they end by Ctrl-C or Ctrl-D; otherwise
// they never do, for a program without input is not to end by that.
func (d *desk) lines() <-chan string {
	lines := make(chan string)
	d.mu.Lock()
	terminal := d.term
	d.mu.Unlock()
	go func() { // it ends with the process, for nothing interrupts a read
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
