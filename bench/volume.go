package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"regexp"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/bench/internal/slowdisk"
)

// volumeBench compares builds on simulated cloud volumes, with more data than their memory holds.
// All builds run at once, and take turns.
type volumeBench struct {
	*peers
	before    []string
	rows      []volumeRow
	limits    slowdisk.Limits
	documents *documents
	data      string // keeps the loaded stores, unless it is empty
	hold      bool
}

func volumeCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	b := volumeBench{limits: slowdisk.Limits{BytesPerSecond: 125 * million}}
	flags.DurationVar(&b.limits.Latency, "latency", time.Millisecond, "the time that each disk operation takes")
	flags.IntVar(&b.limits.IOPS, "iops", 3000, "the operations per second of each volume; 0 for no limit")
	flags.StringArrayVar(&b.before, "before", nil, "an earlier `binary`; may be repeated")
	flags.StringVar(&b.data, "data", "", "a `directory` that keeps the loaded stores for further runs (default: a temporary one)")
	flags.BoolVar(&b.hold, "hold", false, "keep the clusters running after the rows, until Ctrl-C")
	count := flags.Int("documents", 800_000, "the number of documents")
	only := flags.String("only", "", "a `regexp` that selects rows")
	run := peersCommand(func(p *peers, ctx context.Context) error {
		selected, err := regexp.Compile(*only)
		if err != nil {
			return fmt.Errorf("--only: %w", err)
		}
		b.rows = slices.DeleteFunc(volumeRows(), func(r volumeRow) bool { return !selected.MatchString(r.name) })
		switch {
		case len(b.rows) == 0 && !b.hold:
			return errors.New("--only matches no row")
		case *only != "" && flags.Changed("docs"):
			return errors.New("--docs needs a full run, without --only")
		case b.limits.Latency < 0 || b.limits.IOPS < 0:
			return errors.New("--latency and --iops must not be negative")
		case *count < 10*pageSize || *count%pageSize != 0:
			return errors.New("--documents: want a multiple of 1000, and at least 10000")
		}
		b.peers = p
		b.documents = newDocuments(*count, 1000)
		return b.withClusters(ctx, func(all []*volumeCluster) error { return b.compare(ctx, all) })
	}, 3)(flags)
	return func(ctx context.Context, out *report) error {
		return withPrivateMounts(ctx, func() error { return run(ctx, out) })
	}
}

// compare prints the table. The first cluster runs this build.
func (b *volumeBench) compare(ctx context.Context, all []*volumeCluster) error {
	columns := []string{"ThunderDB"}
	for range b.before {
		columns = append(columns, "earlier release", "ratio")
	}
	b.table("", "", columns...)
	for _, row := range b.rows {
		if err := b.measureRow(ctx, row, all); err != nil {
			return fmt.Errorf("%s: %w", row.name, err)
		}
	}
	for _, c := range all[1:] {
		if err := c.checkStatus(ctx); err != nil {
			log.Print(err)
		}
	}
	err := all[0].checkStatus(ctx)
	if b.hold {
		for _, c := range all {
			log.Printf("%s: HTTP at %s, Redis at %s, files in %s of process %d",
				c.name, c.addr(0, httpPort), c.addr(0, clientPort), c.dir, c.processes[0].Process.Pid)
		}
		<-ctx.Done()
	}
	return err
}

func (b *volumeBench) measureRow(ctx context.Context, row volumeRow, all []*volumeCluster) error {
	turns := make([][]volumeTurn, len(all))
	for round := range b.rounds {
		for _, i := range turnOrder(round, len(all)) {
			t, err := all[i].takeTurn(ctx, row, b.length)
			if err != nil {
				return fmt.Errorf("%s: %w", all[i].name, err)
			}
			turns[i] = append(turns[i], t)
		}
	}
	b.printFigure(volumeFigure{row.name, func(t volumeTurn) float64 { return t.result }}, turns)
	for _, cost := range row.costs {
		b.printFigure(cost, turns)
	}
	return nil
}

// printFigure prints one line of the table from each build's turns.
func (b *volumeBench) printFigure(f volumeFigure, turns [][]volumeTurn) {
	ours := samples(each(turns[0], f.of))
	cells := []string{ours.preciseSpread()}
	for _, earlier := range turns[1:] {
		theirs := samples(each(earlier, f.of))
		ratio := "–"
		if theirs.quantile(0) >= 0.005 { // Less is printed as 0.
			ratio = ours.over(theirs).ratio()
		}
		cells = append(cells, theirs.preciseSpread(), ratio)
	}
	b.row(f.name, cells...)
}
