// Command peers measures ThunderDB beside whichever of Redis, Redis Cluster, etcd, Memcached and
// Olric is installed, and writes the figures into docs/benchmarks.md. It needs Linux.
//
// All systems get the same work from the same program, each by a client library of its protocol.
// They take turns, so that what else the machine does hits all of them alike.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"regexp"
	"syscall"
	"time"

	flag "github.com/spf13/pflag"
)

// settings are those of a run.
type settings struct {
	program          string // thunderdb
	before           string // an earlier thunderdb; "" for none
	only             string // a regular expression for the names of systems
	docs             string
	commandsOnly     bool
	transactionsOnly bool
	watchOnly        bool
	ratiosOnly       bool
	rounds           int
	each             time.Duration // of one measurement
}

func main() {
	var s settings
	flag.StringVar(&s.program, "thunderdb", "../bin/thunderdb", "the program to measure")
	flag.StringVar(&s.before, "before", "", "an earlier build to compare with; prints results without updating the docs")
	flag.StringVar(&s.only, "only", "", "measure only the rows that match this regular expression; prints results without updating the docs")
	flag.BoolVar(&s.commandsOnly, "commands", false, "measure only the table of Redis commands; prints results without updating the docs")
	flag.BoolVar(&s.transactionsOnly, "transactions", false, "the same for the table of transactions, where --only matches \"system: row\"")
	flag.BoolVar(&s.ratiosOnly, "ratios", false, "the same for the side-by-side table; with --before, the earlier build is the peer")
	flag.BoolVar(&s.watchOnly, "watch", false, "measure only the latency from write to event with 1,000 watchers; prints results without updating the docs")
	flag.StringVar(&s.docs, "docs", "../docs", "the directory of benchmarks.md")
	flag.IntVar(&s.rounds, "rounds", 3, "number of runs per figure")
	flag.DurationVar(&s.each, "time", 2*time.Second, "how long one measurement takes")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, s)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, s settings) error {
	if s.rounds < 1 || s.each <= 0 {
		return errors.New("--rounds and --time must be above 0")
	}
	r := report{settings: s}
	if s.transactionsOnly || s.ratiosOnly {
		table := r.transactions
		if s.ratiosOnly {
			table = r.ratios
		}
		only, err := regexp.Compile(s.only)
		if err == nil {
			err = table(ctx, only)
		}
		fmt.Print(r.text.String())
		return err
	}
	if s.watchOnly {
		err := r.watches(ctx)
		fmt.Print(r.text.String())
		return err
	}
	chosen, err := s.systems()
	if err != nil {
		return err
	}
	if s.commandsOnly {
		err := r.commands(ctx)
		fmt.Print(r.text.String())
		return err
	}
	for _, sys := range chosen {
		version, err := sys.version()
		if err != nil {
			log.Printf("skipping %s: %v", sys.name, err)
			continue
		}
		r.rows = append(r.rows, &row{system: sys, version: version})
	}
	for round := range s.rounds {
		for _, row := range r.rows {
			log.Printf("round %d of %d: %s", round+1, s.rounds, row.name)
			if err := row.measure(ctx, s.each); err != nil {
				return fmt.Errorf("%s: %w", row.name, err)
			}
		}
	}
	r.versions()
	r.requests()
	r.loads()
	if s.only != "" || s.before != "" {
		fmt.Print(r.text.String())
		return nil
	}
	if err := r.ratios(ctx, regexp.MustCompile("")); err != nil {
		return err
	}
	if err := r.commands(ctx); err != nil {
		return err
	}
	if err := r.transactions(ctx, regexp.MustCompile("")); err != nil {
		return err
	}
	if err := r.watches(ctx); err != nil {
		return err
	}
	if err := measureMemory(ctx, r.rows); err != nil {
		return err
	}
	for _, row := range r.rows {
		if err := row.measureLatency(ctx, 2*s.each); err != nil {
			return fmt.Errorf("latency of %s: %w", row.name, err)
		}
	}
	r.memory()
	r.latencies()
	return r.write()
}

// systems returns those that are to be measured, in their turns.
func (s settings) systems() (chosen []*system, err error) {
	only, err := regexp.Compile(s.only)
	if err != nil {
		return nil, fmt.Errorf("--only: %w", err)
	}
	earlier := systems(s.before)
	for i, sys := range systems(s.program) {
		if !only.MatchString(sys.name) {
			continue
		}
		chosen = append(chosen, sys)
		if sys.ours() && s.before != "" {
			earlier[i].name += ", before"
			chosen = append(chosen, earlier[i])
		}
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("--only %q matches no row of docs/benchmarks.md", s.only)
	}
	return chosen, nil
}
