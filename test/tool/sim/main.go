// Command sim runs the simulations on a deterministic Go runtime, each in its own process, so that a seed
// decides the whole history. `make sim` calls it from the root of the module.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"runtime"
	"strconv"
)

// packages are those that contain simulations.
var packages = []string{"./node/nodetest", "./node/topology", "./test/model/txnmodel", "./server/assembly/formation"}

// The searches are the simulations that draw their cluster and faults from the seed.
const (
	searchTest          = "TestSearch"
	formationSearchTest = "TestFormationSearch"
)

// searchShares says how many times the requested seeds each search runs, unless a test is named.
var searchShares = map[string]int{searchTest: 3, formationSearchTest: 1}

// options are the command's flags.
type options struct {
	test     string
	seed     string
	seeds    int
	search   int
	recheck  int
	parallel int
	failures int
	timeline bool
	cover    string
	build    string
}

func main() {
	var o options
	flag.StringVar(&o.test, "test", "", "run only the simulation with this `name`, and those below it")
	flag.StringVar(&o.seed, "seed", "", "the first seed: a `number` or random (default: each simulation's fixed seed)")
	flag.IntVar(&o.seeds, "seeds", 1, "how many consecutive seeds each simulation runs")
	flag.IntVar(&o.search, "search", 0, "without -test, how many more seeds each search runs; "+searchTest+" runs three times as many")
	flag.IntVar(&o.recheck, "recheck", 20, "repeat every `n`th run, and fail unless it sends the same packets")
	flag.IntVar(&o.parallel, "parallel", runtime.NumCPU(), "how many simulations run at once")
	flag.IntVar(&o.failures, "failures", 10, "stop after this many failures")
	flag.BoolVar(&o.timeline, "timeline", false, "print the faults, client operations and logs of the runs")
	flag.StringVar(&o.cover, "cover", "", "write the statements that no run reaches to this `file`")
	flag.StringVar(&o.build, "build", "", "only build the test binaries, into this existing `directory`")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := simulate(ctx, o, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "sim:", err)
		os.Exit(1)
	}
}

// validate checks the options, and turns a random seed into a number.
func (o *options) validate() error {
	if o.seeds < 1 || o.recheck < 1 || o.parallel < 1 || o.failures < 1 {
		return errors.New("-seeds, -recheck, -parallel and -failures must be at least 1")
	}
	if o.seed == "random" {
		o.seed = strconv.FormatUint(rand.Uint64N(1<<48), 10)
	}
	if _, err := strconv.ParseUint(o.seed, 10, 64); o.seed != "" && err != nil {
		return fmt.Errorf("the seed %q is neither a number nor random", o.seed)
	}
	return nil
}

func simulate(ctx context.Context, o options, out io.Writer) error {
	if err := o.validate(); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "thunderdb-sim")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	tc, err := selectToolchain(ctx, dir, findToolchain)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, "building the simulations with the deterministic runtime of", tc.Version)
	if o.build != "" {
		_, err := tc.build(ctx, o.build, false)
		return err
	}
	programs, err := tc.build(ctx, dir, o.cover != "")
	if err != nil {
		return err
	}
	var found []run
	for _, p := range programs {
		listed, err := p.list(ctx, o.test)
		if err != nil {
			return err
		}
		found = append(found, listed...)
	}
	if len(found) == 0 {
		return fmt.Errorf("no simulation is named %q", o.test)
	}
	err = runAll(ctx, plan(found, o), o, out)
	if o.cover != "" {
		// After an interrupt, the report covers the runs that have finished.
		err = errors.Join(err, tc.reportCoverage(context.WithoutCancel(ctx), dir, o.cover, out))
	}
	return err
}

// plan returns the runs that the options ask for, given each simulation with its fixed seed.
func plan(found []run, o options) []run {
	var runs []run
	for _, r := range found {
		if o.seed != "" {
			r.seed, _ = strconv.ParseUint(o.seed, 10, 64) // validate has checked it
		}
		count := o.seeds
		if share, isSearch := searchShares[r.test]; isSearch && o.test == "" {
			count = share * (o.seeds + o.search)
		}
		for range count {
			r.twice = (len(runs)+1)%o.recheck == 0
			runs = append(runs, r)
			r.seed++
		}
	}
	return runs
}
