package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/fatih/color"
	"golang.org/x/term"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

const (
	// enterFullScreen switches to the alternate screen, hides the cursor and disables line wrapping.
	enterFullScreen = "\x1b[?1049h\x1b[?25l\x1b[?7l"
	leaveFullScreen = "\x1b[?7h\x1b[?25h\x1b[?1049l"
	cursorHome      = "\x1b[H"
	eraseLine       = "\x1b[K"
	eraseBelow      = "\x1b[J"

	// resizeEvery is how often the window's size is checked. Windows has no signal for a change.
	resizeEvery = 100 * time.Millisecond
)

// liveTop shows samples on a terminal.
type liveTop struct {
	sample   func(context.Context) (*client.Top, error)
	interval time.Duration
}

// topState is the last good sample, and the error of the last request.
type topState struct {
	top *client.Top
	err error
}

// run shows first and its successors until ctx ends or the user quits. It then restores the terminal.
func (l liveTop) run(ctx context.Context, in io.Reader, out io.Writer, first *client.Top) error {
	ctx, quit := context.WithCancel(ctx)
	var sampling sync.WaitGroup
	defer sampling.Wait()
	defer quit()
	if keyboard, ok := in.(*os.File); ok && isTerminal(keyboard) {
		saved, err := term.MakeRaw(int(keyboard.Fd()))
		if err != nil {
			return fmt.Errorf("read keys from the terminal: %w", err)
		}
		defer func() { _ = term.Restore(int(keyboard.Fd()), saved) }() // fails only if the terminal is gone
		go awaitQuitKey(keyboard, quit)                                // it may last until the process exits, because nothing interrupts a read
	}
	states := make(chan topState)
	sampling.Go(func() { l.poll(ctx, first, states) })

	defer func() { _, _ = io.WriteString(unescaped(out), leaveFullScreen) }()
	resize := time.NewTicker(resizeEvery)
	defer resize.Stop()
	state := topState{top: first}
	drawn := window{}
	prefix := enterFullScreen
	for {
		if w := windowOf(out); w != drawn {
			if _, err := io.WriteString(unescaped(out), prefix+l.frame(state, w)); err != nil {
				return err
			}
			drawn = w
			prefix = ""
		}
		select {
		case <-ctx.Done():
			return nil
		case state = <-states:
			drawn = window{}
		case <-resize.C:
		}
	}
}

// poll sends the state after each request. It runs apart from drawing, so that a silent node blocks nothing.
func (l liveTop) poll(ctx context.Context, last *client.Top, states chan<- topState) {
	for range sleep.Ticks(ctx, l.interval) {
		top, err := l.sample(ctx)
		if err == nil {
			last = top
		}
		if ctx.Err() != nil {
			return
		}
		select {
		case states <- topState{last, err}:
		case <-ctx.Done():
		}
	}
}

// frame returns the output that replaces the screen's contents.
func (l liveTop) frame(s topState, w window) string {
	at := s.top.Time.Local().Format(time.TimeOnly)
	lines := []string{truncate(fmt.Sprintf("ThunderDB at %s, every %v. Press q to quit.", at, l.interval), w.columns)}
	if s.err != nil {
		lines = paragraph(fmt.Sprintf("Not updated since %s; retrying. %v", at, s.err), w.columns)
		lines = lines[:min(len(lines), 3, w.rows)]
		for i := range lines {
			lines[i] = paint(lines[i], color.FgRed)
		}
	}
	lines = append(lines, topLines(s.top, window{w.columns, w.rows - len(lines)})...)
	// Erasing comes before each line's text, because after a full line it would take the last character.
	frame := cursorHome + eraseLine + strings.Join(lines, "\r\n"+eraseLine)
	if len(lines) < w.rows {
		frame += "\r\n" + eraseBelow
	}
	return frame
}

// awaitQuitKey calls quit after q or Ctrl-C, which raises no signal in raw mode, or once the terminal is gone.
func awaitQuitKey(keyboard io.Reader, quit func()) {
	defer quit()
	for keys := bufio.NewReader(keyboard); ; {
		if key, err := keys.ReadByte(); err != nil || key == 'q' || key == '\x03' {
			return
		}
	}
}
