package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
)

// Verdict is what chaos -o json prints.
type Verdict struct {
	Seed         int     `json:"seed"`
	Seconds      float64 `json:"seconds"`
	Hurts        int     `json:"hurts"` // how often a node was hurt by a command
	Acknowledged int64   `json:"acknowledged"`
	Lost         int64   `json:"lost"`
	Refused      int64   `json:"refused"` // tries that failed, and were repeated
	// LongestWait is how long one read or write had to be repeated until it was done, in seconds.
	LongestWait float64     `json:"longest_wait"`
	Faults      []Fault     `json:"faults"` // the first of those that were lost
	Bank        *BankCounts `json:"bank,omitempty"`
	// Error is why more may be lost than was found; none where all keys were read.
	Error string `json:"error,omitempty"`
}

// checkTime is how long nodes have until all keys are read, or removed.
const checkTime = 2 * time.Minute

// LastWork returns the context of what is done in the end. Who has interrupted what was before wants that
// all the same. Another signal ends the process.
func LastWork(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Err() != nil {
		ctx = context.WithoutCancel(ctx)
	}
	return context.WithTimeout(ctx, checkTime)
}

// Judge reads all keys that a workload has written, and says what was lost. failed is why it ended early,
// nil where it did not.
func Judge(ctx context.Context, load *Workload, took time.Duration, failed error) *Verdict {
	ctx, cancel := LastWork(ctx)
	defer cancel()
	if err := load.Check(ctx); err != nil {
		failed = errors.Join(failed, fmt.Errorf("could not verify all keys: %w", err))
	}
	if load.bank != nil {
		if err := load.bank.check(ctx); err != nil {
			failed = errors.Join(failed, fmt.Errorf("could not verify the bank's final total: %w", err))
		}
	}
	c := load.Counts()
	if c.Acknowledged == 0 && failed == nil {
		failed = errors.New("no write was acknowledged")
	}
	v := &Verdict{
		Seconds: took.Seconds(), Acknowledged: c.Acknowledged, Lost: c.Lost, Refused: c.Refused, Bank: c.Bank,
		LongestWait: c.Wait.Seconds(), Faults: append([]Fault{}, load.Faults()...), // never null in JSON
	}
	if failed != nil {
		v.Error = failed.Error()
	}
	return v
}

// Failed reports whether a write was lost or the bank's total was ever wrong.
func (v *Verdict) Failed() bool { return v.Lost > 0 || v.Bank != nil && v.Bank.Wrong > 0 }

// Print says it in words.
func (v *Verdict) Print(w io.Writer) error {
	least, sure := "", " All keys were verified."
	if v.Error != "" {
		least, sure = "at least ", "\nMORE MAY BE LOST: "+v.Error
	}
	lines := []string{fmt.Sprintf("Lost: %s%s of %s acknowledged writes, in %.0f s.%s",
		least, humanize.Comma(v.Lost), humanize.Comma(v.Acknowledged), v.Seconds, sure)}
	for _, f := range v.Faults {
		lines = append(lines, fmt.Sprintf("  %s  %s: %s", f.At.Format("15:04:05.000"), f.Key, f.What))
	}
	if more := v.Lost - int64(len(v.Faults)); more > 0 {
		lines = append(lines, fmt.Sprintf("  and %s more", humanize.Comma(more)))
	}
	if v.Bank != nil {
		lines = append(lines, v.Bank.String())
	}
	lines = append(lines, fmt.Sprintf("Failed attempts: %s. The longest retry of one request took %s.",
		humanize.Comma(v.Refused), InSeconds(time.Duration(v.LongestWait*float64(time.Second)))))
	_, err := fmt.Fprintln(w, strings.Join(lines, "\n"))
	return err
}

// Score says in a line how it goes, since a node was hurt last.
func Score(c Counts) string {
	bank := ""
	if c.Bank != nil && c.Bank.Audits > 0 {
		bank = " · bank " + humanize.Comma(c.Bank.Total)
		if c.Bank.Wrong > 0 {
			bank += " WRONG"
		}
	}
	return fmt.Sprintf("acknowledged %s · lost %s%s · longest wait %s",
		humanize.Comma(c.Acknowledged), humanize.Comma(c.Lost), bank, InSeconds(c.Lately))
}

// InSeconds returns d with one digit behind the point, or two below a tenth of a second.
func InSeconds(d time.Duration) string {
	if d < 100*time.Millisecond {
		return fmt.Sprintf("%.2f s", d.Seconds())
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}
