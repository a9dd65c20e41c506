package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"regexp"
	"slices"

	"github.com/spf13/pflag"
)

// growthBench measures the same listings on clusters of several sizes. Only one cluster runs at a time,
// because its traffic is counted on the loopback interface.
type growthBench struct {
	programs []string // this build, and then the earlier ones
	sizes    []int
	rounds   int
	turns    map[growthCell][]cost
}

// growthCell identifies the turns of one row, on one cluster.
type growthCell struct {
	row   string
	nodes int
	build int // an index of programs
}

// growthCommand measures how the cost of exports and listings depends on the number of nodes. It checks each answer.
func growthCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	b := growthBench{turns: map[growthCell][]cost{}}
	program := programFlag(flags)
	docs := docsFlag(flags)
	before := flags.StringArray("before", nil, "an earlier `binary`; may be repeated")
	flags.IntSliceVar(&b.sizes, "nodes", []int{3, 12, 30}, "the sizes of the clusters")
	flags.IntVar(&b.rounds, "rounds", 3, "measurements per figure")
	exportMB := flags.Int("export", 400, "the size of the export, in `MB`")
	only := flags.String("only", "", "a `regexp` that selects rows")
	return func(ctx context.Context, r *report) error {
		selected, err := regexp.Compile(*only)
		if err != nil {
			return fmt.Errorf("--only: %w", err)
		}
		stores := selectGrowthRows(growthStores(*exportMB), selected)
		switch {
		case len(stores) == 0:
			return errors.New("--only matches no row")
		case *docs != "" && (*only != "" || len(*before) > 0):
			return errors.New("--docs needs a full run of one build, without --only and --before")
		case b.rounds < 1 || *exportMB < 1:
			return errors.New("--rounds and --export must be above 0")
		case slices.Min(b.sizes) < growthReplicas:
			return fmt.Errorf("--nodes: want at least %d", growthReplicas)
		}
		b.programs = append([]string{*program}, *before...)
		return isolated(ctx, func() error {
			for _, store := range stores {
				if err := b.measureStore(ctx, store); err != nil {
					return err
				}
			}
			b.print(r, stores)
			return r.save(*docs, "design/scale.md")
		})
	}
}

// selectGrowthRows keeps the rows whose names match, and the stores that then have any.
func selectGrowthRows(stores []growthStore, selected *regexp.Regexp) (kept []growthStore) {
	for _, store := range stores {
		store.rows = slices.DeleteFunc(store.rows, func(row growthRow) bool { return !selected.MatchString(row.name) })
		if len(store.rows) > 0 {
			kept = append(kept, store)
		}
	}
	return kept
}

func (b *growthBench) measureStore(ctx context.Context, store growthStore) error {
	for i, nodes := range b.sizes {
		for _, build := range turnOrder(i, len(b.programs)) {
			err := store.withCluster(ctx, b.programs[build], nodes, func(c *growthCluster) error {
				for _, row := range store.rows {
					turns, err := c.takeTurns(ctx, row, b.rounds)
					if err != nil {
						return fmt.Errorf("%s: %w", row.name, err)
					}
					for _, f := range row.figures { // The table follows only after minutes.
						log.Printf("%s, %d nodes: %s: %s: %s", c.program, nodes, row.name, f.unit, samples(each(turns, f.of)).preciseSpread())
					}
					b.turns[growthCell{row.name, nodes, build}] = turns
				}
				return nil
			})
			if err != nil {
				return fmt.Errorf("%s, %d nodes: %w", b.programs[build], nodes, err)
			}
		}
	}
	return nil
}

// print writes the table. Under each line of this build, an earlier one gets a line of its own, and one for the ratio of the medians.
func (b *growthBench) print(r *report, stores []growthStore) {
	r.table("", "", each(b.sizes, func(nodes int) string { return fmt.Sprint(nodes, " nodes") })...)
	for _, store := range stores {
		for _, row := range store.rows {
			for _, figure := range row.figures {
				b.printFigure(r, row, figure)
			}
		}
	}
}

func (b *growthBench) printFigure(r *report, row growthRow, figure growthFigure) {
	bySize := func(build int) []samples {
		return each(b.sizes, func(nodes int) samples { return each(b.turns[growthCell{row.name, nodes, build}], figure.of) })
	}
	ours := bySize(0)
	r.row(row.name+": "+figure.unit, each(ours, samples.preciseSpread)...)
	for build := 1; build < len(b.programs); build++ {
		theirs := bySize(build)
		r.row("the same with "+b.programs[build], each(theirs, samples.preciseSpread)...)
		ratios := slices.Repeat([]string{"–"}, len(b.sizes))
		for i := range ratios {
			if theirs[i].median() >= 0.005 { // Less is printed as 0.
				ratios[i] = fmt.Sprintf("%.2f", ours[i].median()/theirs[i].median())
			}
		}
		r.row("ratio to that", ratios...)
	}
}
