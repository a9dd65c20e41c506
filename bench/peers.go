package main

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/pflag"
)

// peers compares ThunderDB with other systems, or workloads with each other. All systems get the same load from this
// program, through a client library of their protocol. They take turns, so that other work on the machine affects them equally.
type peers struct {
	*report
	program string
	rounds  int
	length  time.Duration // of one measurement
}

// peersCommand returns the subcommand of one comparison, with its default number of rounds.
func peersCommand(measure func(*peers, context.Context) error, rounds int) subcommand {
	return func(flags *pflag.FlagSet) func(context.Context, *report) error {
		var p peers
		program := programFlag(flags)
		docs := docsFlag(flags)
		flags.IntVar(&p.rounds, "rounds", rounds, "measurements per figure")
		flags.DurationVar(&p.length, "time", 2*time.Second, "the length of one measurement")
		return func(ctx context.Context, r *report) error {
			if p.rounds < 1 || p.length <= 0 {
				return errors.New("--rounds and --time must be above 0")
			}
			p.report = r
			p.program = *program
			if err := measure(&p, ctx); err != nil {
				return err
			}
			return r.save(*docs, "design/benchmarks.md")
		}
	}
}
