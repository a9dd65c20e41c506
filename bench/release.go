package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
)

// release compares a build with earlier ones, and with etcd. All run at once and take turns.
// These sides always have the same order: this build, the earlier builds, and then etcd if the row has it.
type release struct {
	*report
	builds []string  // These are the paths of the binaries.
	peers  []*system // This is etcd, if it has been built.
	only   *regexp.Regexp
	rounds int
	length time.Duration // of one measurement
}

func releaseCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	var r release
	program := programFlag(flags)
	before := flags.StringArray("before", nil, "an earlier `binary` (required); if repeated, each row shows the best")
	only := flags.String("only", "^(HTTP|import|expiry|idle)", "a `regexp` that selects rows, as \"scenario: workload\"; \".\" selects all")
	flags.IntVar(&r.rounds, "rounds", 5, "measurements per figure; import has half as many, and expiry and idle have one")
	flags.DurationVar(&r.length, "time", 2*time.Second, "the length of one measurement of requests; Redis writes on disk take five times as long")
	return func(ctx context.Context, out *report) (err error) {
		r.only, err = regexp.Compile(*only)
		switch {
		case err != nil:
			return fmt.Errorf("--only: %w", err)
		case len(*before) == 0:
			return errors.New("--before is required")
		case r.rounds < 1 || r.length <= 0:
			return errors.New("--rounds and --time must be above 0")
		}
		r.builds = append([]string{*program}, *before...)
		r.peers = installed(etcd())
		r.report = out
		if err := r.measure(ctx); err != nil {
			return err
		}
		if r.text.Len() == 0 {
			return errors.New("--only matches no row")
		}
		return nil
	}
}

func (r *release) measure(ctx context.Context) error {
	if err := r.requests(ctx, httpScenario(), r.peers...); err != nil {
		return fmt.Errorf("HTTP: %w", err)
	}
	if err := r.imports(ctx); err != nil {
		return fmt.Errorf("import: %w", err)
	}
	if err := r.expiry(ctx); err != nil {
		return fmt.Errorf("expiry: %w", err)
	}
	if err := r.idle(ctx); err != nil {
		return fmt.Errorf("idle: %w", err)
	}
	for _, s := range furtherScenarios() {
		if err := r.requests(ctx, s); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return nil
}

// selects reports whether --only matches any of the rows.
func (r *release) selects(rows ...releaseRow) bool {
	return slices.ContainsFunc(rows, func(row releaseRow) bool { return r.only.MatchString(row.name) })
}

// withSides starts a cluster of each build and each peer for use.
func (r *release) withSides(ctx context.Context, setup func(program string) *system, peers []*system, use func([]*metered) error) error {
	systems := each(r.builds, func(program string) *system { return setup(program).variant(", "+buildName(program), nil) })
	return runAll(ctx, append(systems, peers...), func(clusters []*cluster) error {
		return use(each(clusters, func(c *cluster) *metered { return &metered{cluster: c} }))
	})
}

// buildName uses the file's name, because older releases that are built from source do not know their version.
func buildName(program string) string {
	return strings.TrimPrefix(filepath.Base(program), "thunderdb-")
}

// turnOrder reverses every second round, so that a drift in the machine's speed favors no side.
func turnOrder(round, sides int) (order []int) {
	for i := range sides {
		order = append(order, i)
	}
	if round%2 == 1 {
		slices.Reverse(order)
	}
	return order
}
