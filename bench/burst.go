package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/launch"
	"github.com/thunderdb/thunderdb/test/testkit/burst"
)

// burstRow is one kind of request to one system, with one way of connecting.
type burstRow struct {
	name   string
	system *system
	pooled bool
	sender func(c *cluster, pooled bool) (sender, error)
}

func (r burstRow) title() string { return r.name + ", " + connectionMode(r.pooled) }

func connectionMode(pooled bool) string {
	if pooled {
		return "pooled"
	}
	return "per request"
}

func burstRows(program string) (rows []burstRow) {
	ours := thunderdb(program, "RF=3", 3, 3)
	redis := redisServer("one node", "--protected-mode", "no") // Clients have other loopback addresses than 127.0.0.1.
	for _, row := range []burstRow{
		{name: "ThunderDB MSET", system: ours, sender: overTCP(clientPort, exchangeMSET)},
		{name: "ThunderDB script", system: ours, sender: overTCP(clientPort, exchangeScript)},
		{name: "ThunderDB SET", system: ours, sender: overTCP(clientPort, exchangeSET)},
		{name: "ThunderDB HTTP PUT", system: ours, sender: overTCP(httpPort, exchangePUT)},
		{name: "etcd Put", system: etcd(), sender: etcdSender},
		{name: "Redis SET", system: redis, sender: overTCP(clientPort, exchangeSET)},
	} {
		for _, row.pooled = range []bool{true, false} {
			rows = append(rows, row)
		}
	}
	return rows
}

// burstCommand measures how servers with a CPU quota get through a burst of requests. Each row has its own
// cluster and its own generator process, so that rows do not share a limit on file descriptors.
func burstCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	program := programFlag(flags)
	docs := docsFlag(flags)
	only := flags.String("only", "", "a `regexp` that selects rows, such as \"MSET, per request\"")
	atOnce := flags.Int("parallel", 3, "rows that run at once")
	repeats := flags.Bool("repeat", false, "if a row's generator was the limit, measure it once more, alone")
	return func(ctx context.Context, r *report) error {
		rows := burstRows(*program)
		if os.Getenv(roleVariable) == roleGenerator {
			return serveBurstRow(ctx, rows)
		}
		chosen, err := regexp.Compile(*only)
		switch {
		case err != nil:
			return fmt.Errorf("--only: %w", err)
		case *atOnce < 1:
			return errors.New("--parallel must be above 0")
		case *docs != "" && *only != "":
			return errors.New("--docs needs a full run, without --only")
		}
		rows = slices.DeleteFunc(rows, func(row burstRow) bool {
			return !chosen.MatchString(row.title()) || len(installed(row.system)) == 0
		})
		if len(rows) == 0 {
			return errors.New("--only matches no row of an installed system")
		}
		return isolated(ctx, func() error {
			results, err := measureBursts(ctx, rows, *atOnce)
			if err == nil && *repeats {
				err = repeatInvalid(ctx, rows, results)
			}
			if err != nil {
				return err
			}
			if err := reportBursts(r, rows, results); err != nil {
				return err
			}
			return r.save(*docs, "design/benchmarks.md")
		})
	}
}

// measureBursts staggers the rows, so that their bursts do not coincide.
func measureBursts(ctx context.Context, rows []burstRow, atOnce int) ([]burstResult, error) {
	results := make([]burstResult, len(rows))
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	for i, row := range rows {
		if i > 0 {
			_ = launch.Sleep(groupCtx, burst.Seconds*time.Second) // runGenerator returns the same error.
		}
		group.Go(func() (err error) {
			results[i], err = runGenerator(groupCtx, row)
			return err
		})
	}
	return results, group.Wait()
}

// repeatInvalid measures rows again, one at a time, if their generator was the limit.
func repeatInvalid(ctx context.Context, rows []burstRow, results []burstResult) (err error) {
	for i, row := range rows {
		if invalid := results[i].checkGenerator(); invalid != nil {
			log.Printf("repeating %s: %v", row.title(), invalid)
			if results[i], err = runGenerator(ctx, row); err != nil {
				return err
			}
		}
	}
	return nil
}

// runGenerator measures a row in another process.
func runGenerator(ctx context.Context, row burstRow) (result burstResult, err error) {
	cmd := self(ctx, roleGenerator)
	cmd.Stdin = strings.NewReader(row.title())
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // It must remove its cluster.
	output, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(output, &result)
	}
	if err != nil {
		return result, fmt.Errorf("%s: %w", row.title(), err)
	}
	log.Printf("%s: capacity %+v; share by second %.1f", row.title(), result.Capacity, result.shares())
	return result, nil
}

// serveBurstRow measures the row that the standard input names, and prints the result as JSON.
func serveBurstRow(ctx context.Context, rows []burstRow) error {
	title, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(rows, func(row burstRow) bool { return row.title() == string(title) })
	if i < 0 {
		return fmt.Errorf("unknown row %q", title)
	}
	debug.SetGCPercent(400) // Each collection scans the stacks of thousands of clients.
	row := rows[i]
	return row.system.run(ctx, func(c *cluster) error {
		send, err := row.sender(c, row.pooled)
		if err != nil {
			return err
		}
		b := &burstRun{cluster: c, send: send, pooled: row.pooled}
		capacity, err := b.calibrate(ctx)
		if err != nil {
			return fmt.Errorf("measure the capacity: %w", err)
		}
		result, err := b.measure(ctx, capacity)
		if err != nil {
			return err
		}
		return json.NewEncoder(os.Stdout).Encode(result)
	})
}
