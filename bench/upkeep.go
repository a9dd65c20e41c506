package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/internal/launch"
)

// settlingTime is how old the data must be, because an incremental backup repeats the ten minutes before the previous one.
const settlingTime = 12 * time.Minute

// upkeepCommand measures how the cost of restarts, repair, backups, idling and SCAN grows with the store.
func upkeepCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	program := programFlag(flags)
	dir := flags.String("dir", "", "a `directory` that keeps the loaded stores for further runs (default: a temporary one)")
	smallKeys := flags.Int("small-keys", 200_000, "the keys of the smaller store with small values")
	largeKeys := flags.Int("large-keys", 10_000, "the keys of the smaller store with large values")
	names := each(upkeepRows(), func(r upkeepRow) string { return r.flag })
	chosen := flags.StringSlice("rows", names, "the rows to measure")
	return func(ctx context.Context, out *report) (err error) {
		if min(*smallKeys, *largeKeys) < scannedKeys {
			return fmt.Errorf("--small-keys and --large-keys: want at least %d", scannedKeys)
		}
		rows := slices.DeleteFunc(upkeepRows(), func(r upkeepRow) bool { return !slices.Contains(*chosen, r.flag) })
		if len(rows) != len(*chosen) {
			return fmt.Errorf("--rows: want some of %v", names)
		}
		if *dir == "" {
			if *dir, err = os.MkdirTemp("", "bench"); err != nil {
				return err
			}
			defer func() { err = errors.Join(err, os.RemoveAll(*dir)) }()
		}
		small := records{prefix: "small", size: 56}
		large := records{prefix: "large", size: 10_000}
		stores := []*upkeep{
			{data: small, size: *smallKeys}, {data: small, size: 10 * *smallKeys},
			{data: large, size: *largeKeys}, {data: large, size: 10 * *largeKeys},
		}
		busy := new(sync.Mutex)
		for _, u := range stores {
			u.busy = busy
		}
		// The clusters run at the same time, because they mostly wait, and no figure is a duration.
		if err := parallel(len(stores), func(i int) error { return stores[i].run(ctx, *dir, *program, rows) }); err != nil {
			return err
		}
		printUpkeep(out, rows, stores[0], stores[1])
		printUpkeep(out, rows, stores[2], stores[3])
		return nil
	}
}

// upkeep is one cluster of the benchmark. Its measurements are in upkeep_rows.go.
type upkeep struct {
	*kept
	// busy is shared by the clusters. A short measurement that had to wait for the CPU would include more background work.
	busy    *sync.Mutex
	data    records
	size    int       // in keys
	results []expense // by row
}

func (u *upkeep) run(ctx context.Context, dir, program string, rows []upkeepRow) (err error) {
	name := fmt.Sprint(u.data.prefix, "-", u.size)
	u.kept, err = openKept(filepath.Join(dir, name), u.size)
	if err != nil {
		return err
	}
	if u.Loaded < u.size {
		if err := u.whileUp(ctx, program, func() error { return u.loadAll(ctx) }); err != nil {
			return fmt.Errorf("load %s: %w", name, err)
		}
	}
	settled := u.LoadedAt.Add(settlingTime)
	log.Printf("%s is loaded, and old enough at %s", name, settled.Format(time.TimeOnly))
	if err := launch.Sleep(ctx, time.Until(settled)); err != nil {
		return err
	}
	return u.whileUp(ctx, program, func() error {
		for _, row := range rows {
			if err := u.awaitQuiet(ctx); err != nil {
				return fmt.Errorf("%s, before %s: %w", name, row.name, err)
			}
			used, err := row.measure(u, ctx)
			if err != nil {
				log.Printf("%s, %s: %v", name, row.name, err) // The other clusters go on for minutes.
				return fmt.Errorf("%s, %s: %w", name, row.name, err)
			}
			log.Printf("%s, %s: %v", name, row.name, used)
			u.results = append(u.results, used)
		}
		return nil
	})
}

func (u *upkeep) loadAll(ctx context.Context) error {
	if err := u.data.write(ctx, u.cluster, inStoredOrder(u.data.keys(0, u.size))); err != nil {
		return err
	}
	u.Loaded = u.size
	u.LoadedAt = time.Now()
	return u.awaitHealthy(ctx)
}

func printUpkeep(out *report, rows []upkeepRow, smaller, larger *upkeep) {
	title := fmt.Sprintf("%d → %d values of %d bytes", smaller.size, larger.size, smaller.data.size)
	out.table(title, "", "Read (MB)", "Ratio", "CPU (s)", "Ratio", "Paced reads (MB)", "System calls read (MB)")
	pair := func(a, b float64) string { return figure(a) + " → " + figure(b) }
	ratio := func(a, b float64) string {
		if a == 0 {
			return "–"
		}
		return fmt.Sprintf("%.1f", b/a)
	}
	for i, row := range rows {
		a := smaller.results[i]
		b := larger.results[i]
		out.row(row.name, pair(a.read()/1e6, b.read()/1e6), ratio(a.read(), b.read()), pair(a.CPU, b.CPU), ratio(a.CPU, b.CPU),
			pair(a.Paced/1e6, b.Paced/1e6), pair(a.Syscalls/1e6, b.Syscalls/1e6))
	}
}
