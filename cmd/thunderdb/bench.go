package main

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/loadgen"
)

func newBenchCommand() *cobra.Command {
	var w loadgen.Workload
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure throughput and latency under load",
		Long: `Bench writes --keys keys, starting at bench:000000000000, and does not delete them.
Then --concurrency clients read and write random keys for --duration, each with one
request in flight. Failed requests are counted and not retried; a read of a missing
key counts as a miss. Press Ctrl-C to print the results so far.`,
		Example: `  thunderdb bench
  thunderdb bench --read-ratio 0.5 --value-size 1024 --zipf 1.1 --duration 1m
  thunderdb bench --addr 10.0.0.7:8080,10.0.0.8:8080 -o json`,
		Args: cobra.NoArgs,
	}
	asJSON := addOutput(cmd)
	flags := cmd.Flags()
	flags.Float64Var(&w.ReadRatio, "read-ratio", 0.9, "fraction of requests that are reads, 0 to 1")
	flags.IntVar(&w.ValueSize, "value-size", 100, "size of a value in `bytes`")
	flags.IntVar(&w.Keys, "keys", 100_000, "number of keys")
	flags.Float64Var(&w.Zipf, "zipf", 0, "exponent of a Zipf distribution of the keys, above 1; 0 is uniform")
	w.Duration = 10 * time.Second
	flags.Var((*duration)(&w.Duration), "duration", "how long to measure")
	flags.IntVar(&w.Concurrency, "concurrency", 64, "number of concurrent requests")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := checkBench(&w); err != nil {
			return usageError{err}
		}
		// Disable retries, which would turn errors into high latencies.
		return withClient(cmd, client.Options{Tries: 1}, func(c *client.Client) error {
			return bench(cmd, &w, c, asJSON())
		})
	}
	return cmd
}

// bench runs a workload, and prints the result.
func bench(cmd *cobra.Command, w *loadgen.Workload, c *client.Client, asJSON bool) error {
	err := w.Load(cmd.Context(), c)
	if err != nil {
		return fmt.Errorf("load the keys: %w", err)
	}
	m := loadgen.NewMeasurement()
	stop := newLiveLine(cmd.ErrOrStderr()).follow(func() string { return benchLine(m.Result()) })
	w.Run(cmd.Context(), c, m)
	stop()
	if asJSON {
		err = writeJSON(cmd.OutOrStdout(), m.Result())
	} else {
		err = printBench(cmd.OutOrStdout(), m.Result())
	}
	if err != nil {
		return err
	}
	return m.Err()
}

func checkBench(w *loadgen.Workload) error {
	switch {
	case w.ReadRatio < 0 || w.ReadRatio > 1:
		return fmt.Errorf("--read-ratio %g: must be 0 to 1", w.ReadRatio)
	case w.ValueSize < 0:
		return fmt.Errorf("--value-size %d: must not be negative", w.ValueSize)
	case w.Keys < 1:
		return fmt.Errorf("--keys %d: must be at least 1", w.Keys)
	case w.Zipf != 0 && w.Zipf <= 1:
		return fmt.Errorf("--zipf %g: must be above 1, or 0", w.Zipf)
	case w.Duration <= 0:
		return fmt.Errorf("--duration %s: must be above 0", w.Duration)
	case w.Concurrency < 1:
		return fmt.Errorf("--concurrency %d: must be at least 1", w.Concurrency)
	}
	return nil
}

// benchLine formats the results so far as a one-line progress report.
func benchLine(d loadgen.Result) string {
	return fmt.Sprintf("%.0f s  %s/s  p50 %s  p99 %s  %d errors", d.Seconds,
		humanize.Comma(int64(d.Total.Throughput)), latency(d.Total.P50), latency(d.Total.P99), d.Total.Errors)
}

// printBench prints a result as a table.
func printBench(w io.Writer, d loadgen.Result) error {
	rows := [][]string{{"", "REQUESTS", "PER SECOND", "P50", "P99", "P99.9", "MAX", "ERRORS", "MISSES"}}
	for _, r := range []struct {
		name string
		row  loadgen.Row
	}{{"reads", d.Reads}, {"writes", d.Writes}, {"total", d.Total}} {
		rows = append(rows, []string{
			r.name, humanize.Comma(r.row.Requests), humanize.Comma(int64(r.row.Throughput)),
			latency(r.row.P50), latency(r.row.P99), latency(r.row.P999), latency(r.row.Max),
			strconv.FormatInt(r.row.Errors, 10), strconv.FormatInt(r.row.Misses, 10),
		})
	}
	_, err := fmt.Fprintf(w, "measured for %.1f s\n\n", d.Seconds)
	err = errors.Join(err, table(w, rows))
	if d.FirstError != "" {
		_, printErr := fmt.Fprintf(w, "\nfirst error: %s\n", d.FirstError)
		err = errors.Join(err, printErr)
	}
	return err
}

// latency formats a number of microseconds with a unit. It shows decimals only up to three significant digits.
func latency(us int64) string {
	if us < 1000 {
		return strconv.FormatInt(us, 10) + " µs"
	}
	if us >= 100_000 {
		return fmt.Sprintf("%.0f ms", float64(us)/1000)
	}
	return strconv.FormatFloat(float64(us)/1000, 'g', 3, 64) + " ms"
}
