// Command bench measures ThunderDB, and regenerates the figures in its documentation. It needs Linux.
//
//	go run . peers|traffic|scaleout|pairs|disk|release|scale|share|keyspace|cache|upkeep|trial|burst|roundtrips [flags]
//
// Each subcommand is in the files of its name. They share the systems (systems.go), their processes
// (cluster.go), clients (clients.go) and load (load.go), and the output (report.go).
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/pflag"
)

// A subcommand defines its flags, and returns the function that runs once they are parsed.
type subcommand func(*pflag.FlagSet) func(context.Context, *report) error

func main() {
	subcommands := map[string]subcommand{
		"peers": peersCommand, "traffic": trafficCommand, "scaleout": scaleoutCommand,
		"pairs": pairsCommand, "disk": diskCommand, "release": releaseCommand,
		"scale": scaleCommand, "share": shareCommand, "keyspace": keyspaceCommand, "cache": cacheCommand,
		"upkeep": upkeepCommand, "trial": trialCommand, "burst": burstCommand, "roundtrips": roundtripsCommand,
	}
	if len(os.Args) < 2 || subcommands[os.Args[1]] == nil {
		log.Fatal("usage: bench peers|traffic|scaleout|pairs|disk|release|scale|share|keyspace|cache|upkeep|trial|burst|roundtrips [flags]")
	}
	flags := pflag.NewFlagSet(os.Args[1], pflag.ExitOnError)
	run := subcommands[os.Args[1]](flags)
	if _ = flags.Parse(os.Args[2:]); flags.NArg() > 0 { // it exits after an error
		log.Fatalf("unexpected argument %q", flags.Arg(0))
	}
	out := &report{images: map[string]string{}}
	if role := os.Getenv(roleVariable); role == "" || role == roleIsolated { // The other roles write no results.
		commit, err := measuredCommit(context.Background(), flags)
		if err != nil {
			log.Fatalf("--docs: %v", err)
		}
		out.commit = commit
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, out)
	if stop(); err != nil {
		log.Fatal(err)
	}
}

func programFlag(flags *pflag.FlagSet) *string {
	return flags.String("thunderdb", "../bin/thunderdb", "the `binary` to measure")
}

func docsFlag(flags *pflag.FlagSet) *string {
	return flags.String("docs", "", "the documentation `directory` to update, from committed code only; without it, results are only printed")
}
