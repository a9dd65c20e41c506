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

// progress shows how far a bulk load or an export is, where w is a terminal,
// and in any case what it has to say meanwhile.
type progress struct {
	w     io.Writer
	bar   *progressbar.ProgressBar // nil where w is no terminal
	began time.Time
	shown time.Time // when the bar was drawn last
}

// progressInterval is how long a bar stands before it is drawn again. The
// bar's own throttle would drop every other half of an update.
const progressInterval = 100 * time.Millisecond

// newProgress returns the progress towards total, in whatever unit; where that
// is not known, it is -1 and the bar a spinner.
func newProgress(w io.Writer, total int64) *progress {
	p := &progress{w: w, began: time.Now()}
	if isTerminal(w) {
		p.bar = progressbar.NewOptions64(total,
			progressbar.OptionSetWriter(unescaped(w)),
			progressbar.OptionSetDescription("0 records"),
			progressbar.OptionSetPredictTime(true),
			progressbar.OptionSetWidth(20),
			progressbar.OptionClearOnFinish(),
			progressbar.OptionSetSpinnerChangeInterval(0), // else a goroutine of its own draws
		)
	}
	return p
}

// update shows that done of the total are behind, with so many records, and so
// many that failed.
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

// message prints a line of its own.
func (p *progress) message(text string) {
	if p.bar != nil {
		_ = p.bar.Clear()
	}
	// What cannot be told is counted all the same, in the totals.
	_, _ = fmt.Fprintln(p.w, text)
}

// finish removes the bar.
func (p *progress) finish() {
	if p.bar != nil {
		_ = p.bar.Finish()
	}
}

// perSecond returns the rate of n in the time taken, in words.
func perSecond(n int64, took time.Duration) string {
	return humanize.Comma(int64(float64(n) / max(took.Seconds(), 1e-3)))
}

// liveLine is a line at the bottom of a terminal that shows how something goes, below messages. If
// there is no terminal, there are messages alone. It is safe for concurrent use.
type liveLine struct {
	terminal bool

	mu   sync.Mutex // guards what follows
	w    io.Writer
	line string // what is drawn
}

func newLiveLine(w io.Writer) *liveLine { return &liveLine{w: w, terminal: isTerminal(w)} }

// home goes to the start of the line, and clears it.
const home = "\r\x1b[K"

// follow draws the line once a second, until the function that it returns is
// called, which removes it.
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

// Write prints whole lines as messages.
func (l *liveLine) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.line == "" {
		return l.w.Write(p)
	}
	_, err := io.WriteString(unescaped(l.w), home+escapeFor(l.w, string(p)+l.line))
	return len(p), err
}

// say prints a message, with the time.
func (l *liveLine) say(format string, args ...any) {
	_, _ = fmt.Fprintf(l, "%s %s\n", time.Now().Format("15:04:05"), fmt.Sprintf(format, args...))
}
