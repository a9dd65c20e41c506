package main

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/schollz/progressbar/v3"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// progress reports on an import, export or restore. It always prints messages, and also draws a progress bar if
// w is a terminal.
type progress struct {
	w     io.Writer
	bar   *progressbar.ProgressBar // nil if w is not a terminal
	began time.Time
	shown time.Time // when the bar was drawn last
}

// progressInterval is the minimum time between redraws. The bar's built-in throttle is not used, because an
// update takes two calls, and it would draw only one of them.
const progressInterval = 100 * time.Millisecond

// newProgress returns a progress display for total units of work. If total is -1, meaning unknown, it shows a
// spinner.
func newProgress(w io.Writer, total int64) *progress {
	p := &progress{w: w, began: time.Now()}
	if isTerminal(w) {
		p.bar = progressbar.NewOptions64(total,
			progressbar.OptionSetWriter(unescaped(w)),
			progressbar.OptionSetDescription("0 records"),
			progressbar.OptionSetPredictTime(true),
			progressbar.OptionSetWidth(20),
			progressbar.OptionClearOnFinish(),
			progressbar.OptionSetSpinnerChangeInterval(0), // Otherwise the bar starts a goroutine to redraw itself.
		)
	}
	return p
}

// update redraws the bar with done units of work completed, and with the counts of successful and failed
// records.
func (p *progress) update(done, records, failed int64) {
	if p.bar == nil || time.Since(p.shown) < progressInterval {
		return
	}
	p.shown = time.Now()
	text := fmt.Sprintf("%s records, %s/s", humanize.Comma(records), perSecond(records, time.Since(p.began)))
	if failed > 0 {
		text += fmt.Sprintf(", %s failed", humanize.Comma(failed))
	}
	p.bar.Describe(text)
	// A bar that cannot be drawn must not stop the work.
	_ = p.bar.Set64(done)
}

// message clears the bar, and prints text on its own line.
func (p *progress) message(text string) {
	if p.bar != nil {
		_ = p.bar.Clear()
	}
	// If the write fails, the totals still count the failed records.
	_, _ = fmt.Fprintln(p.w, text)
}

// finish removes the bar.
func (p *progress) finish() {
	if p.bar != nil {
		_ = p.bar.Finish()
	}
}

// perSecond formats the rate of n events during took, with thousands separators.
func perSecond(n int64, took time.Duration) string {
	return humanize.Comma(int64(float64(n) / max(took.Seconds(), 1e-3)))
}

// liveLine keeps a status line at the bottom of a terminal, and prints messages above it. Without a terminal,
// it prints only the messages. It is safe for concurrent use.
type liveLine struct {
	terminal bool

	mu   sync.Mutex // guards what follows
	w    io.Writer
	line string // the status line currently shown
}

func newLiveLine(w io.Writer) *liveLine { return &liveLine{w: w, terminal: isTerminal(w)} }

// home is the escape sequence that moves the cursor to the start of the line and clears it.
const home = "\r\x1b[K"

// follow redraws the status line with the result of line once a second. Calling stop ends that and erases the
// line.
func (l *liveLine) follow(line func() string) (stop func()) {
	if !l.terminal {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var drawing sync.WaitGroup
	drawing.Go(func() {
		for range sleep.Ticks(ctx, time.Second) {
			l.draw(line())
		}
		l.draw("")
	})
	return func() { cancel(); drawing.Wait() }
}

func (l *liveLine) draw(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.line = line
	_, _ = io.WriteString(unescaped(l.w), home+escapeFor(l.w, line))
}

// Write prints p above the status line. p must consist of complete lines.
func (l *liveLine) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.line == "" {
		return l.w.Write(p)
	}
	_, err := io.WriteString(unescaped(l.w), home+escapeFor(l.w, string(p)+l.line))
	return len(p), err
}

// say prints a message with a timestamp.
func (l *liveLine) say(format string, args ...any) {
	_, _ = fmt.Fprintf(l, "%s %s\n", time.Now().Format("15:04:05"), fmt.Sprintf(format, args...))
}
