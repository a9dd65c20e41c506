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

// Verdict is the result of a chaos run, as printed by chaos -o json.
type Verdict struct {
	Seed         int     `json:"seed"`
	Seconds      float64 `json:"seconds"`
	Hurts        int     `json:"hurts"` // the number of faults injected by a command
	Acknowledged int64   `json:"acknowledged"`
	Lost         int64   `json:"lost"`
	Refused      int64   `json:"refused"` // attempts that failed and were retried
	// LongestWait is the longest time that one read or write took, including retries, in seconds.
	LongestWait float64     `json:"longest_wait"`
	Faults      []Fault     `json:"faults"` // details of the first few lost writes
	Bank        *BankCounts `json:"bank,omitempty"`
	// Error explains why the run or its check was incomplete, in which case Lost is only a lower bound.
	Error string `json:"error,omitempty"`
}

// checkTime is the timeout for reading back or deleting all keys at the end of a run.
const checkTime = 2 * time.Minute

// LastWork returns a context for the final check or cleanup. It is usable even if ctx is already canceled,
// because a user who interrupts the workload still wants the result. A second signal exits the process.
func LastWork(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Err() != nil {
		ctx = context.WithoutCancel(ctx)
	}
	return context.WithTimeout(ctx, checkTime)
}

// Judge reads back all keys that a workload has written, and reports any lost writes. failed is the error that
// stopped the workload early, or nil.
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
func (v *Verdict) Failed() bool { return v.Lost > 0 || (v.Bank != nil && v.Bank.Wrong > 0) }

// Print writes the verdict to w as human-readable text.
func (v *Verdict) Print(w io.Writer) error {
	least := ""
	sure := " All keys were verified."
	if v.Error != "" {
		least = "at least "
		sure = "\nMORE MAY BE LOST: " + v.Error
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

// Score formats a one-line progress summary. The counts are totals, while the longest wait covers only the time
// since the last fault.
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

// InSeconds formats d in seconds with one decimal place, or two if d is below 0.1 s.
func InSeconds(d time.Duration) string {
	if d < 100*time.Millisecond {
		return fmt.Sprintf("%.2f s", d.Seconds())
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}
