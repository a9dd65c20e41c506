package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/spf13/pflag"
)

// peers compares ThunderDB with whichever of Redis, Redis Cluster, etcd, Memcached and Olric are
// installed. All get the same load from this program, through a client library of their protocol.
// They take turns, so that other work on the machine affects them equally.
type peers struct {
	*report
	program, before string // builds of thunderdb; before may be empty
	only            *regexp.Regexp
	rounds          int
	length          time.Duration // of one measurement
}

func peersCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	var p peers
	all := []string{"requests", "ratios", "etcd", "commands", "transactions", "sustained", "watch", "memory", "latency"}
	measure := []func(context.Context) error{p.requests, p.ratios, p.etcdRatios, p.commands, p.transactions, p.sustained, p.watches, p.memory, p.latency}
	program, docs := programFlag(flags), docsFlag(flags)
	tables := flags.StringSlice("tables", all, "the tables to measure")
	only := flags.String("only", "", "a `regexp` that selects systems, or \"system: row\" in ratios, etcd, commands, transactions and sustained")
	flags.StringVar(&p.before, "before", "", "an earlier `binary` to compare with, in requests, ratios, etcd and watch")
	flags.IntVar(&p.rounds, "rounds", 3, "measurements per figure")
	flags.DurationVar(&p.length, "time", 2*time.Second, "the length of one measurement")
	return func(ctx context.Context, r *report) (err error) {
		p.report, p.program = r, *program
		switch p.only, err = regexp.Compile(*only); {
		case err != nil:
			return fmt.Errorf("--only: %w", err)
		case p.rounds < 1 || p.length <= 0:
			return errors.New("--rounds and --time must be above 0")
		case slices.ContainsFunc(*tables, func(name string) bool { return !slices.Contains(all, name) }):
			return fmt.Errorf("--tables: want some of %v", all)
		case *docs != "" && (*only != "" || p.before != ""):
			return errors.New("--docs needs whole tables, without --only or --before")
		}
		for i, name := range all {
			if !slices.Contains(*tables, name) {
				continue
			}
			if err := measure[i](ctx); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			r.section = " of " + name
			if err := r.save(*docs, "design/benchmarks.md"); err != nil { // A later failure does not lose this table.
				return err
			}
		}
		return nil
	}
}

// systems returns the rows of the main tables that are selected and installed.
func (p *peers) systems() (chosen []*system) {
	earlier := comparedSystems(p.before)
	for i, s := range comparedSystems(p.program) {
		if p.only.MatchString(s.name) {
			if chosen = append(chosen, s); s.ours() && p.before != "" {
				chosen = append(chosen, earlier[i].variant(", before", nil))
			}
		}
	}
	return installed(chosen...)
}

// comparedSystems lists systems with the same guarantees next to each other.
func comparedSystems(program string) []*system {
	return []*system{
		thunderdb(program, "one node", 1, 1), redisServer("one node"), memcached(),
		thunderdb(program, "RF=1", 3, 1), redisCluster(3, 1),
		thunderdb(program, "RF=3", 3, 3), olric(3),
		onDisk(program), overHTTP(program), etcd(),
	}
}
