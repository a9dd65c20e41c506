// Command bench measures ThunderDB, and regenerates the figures in its documentation. It needs Linux.
//
//	go run . NAME [flags]
//
// Without a name, it lists the benchmarks, which docs/design/benchmarks.md describes.
// They share the systems (systems.go), their processes (cluster.go),
// clients (clients.go) and load (load.go), and the output (report.go).
package main

import (
	"context"
	"log"
	"maps"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/bench/internal/slowdisk"
)

// A subcommand defines its flags, and returns the function that runs once they are parsed.
type subcommand func(*pflag.FlagSet) func(context.Context, *report) error

func main() {
	if os.Getenv(roleVariable) == roleMux {
		log.Fatal(serveBareMux(os.Args[1]))
	}
	if os.Getenv(roleVariable) == roleVolume {
		if err := slowdisk.Serve(os.Args[1]); err != nil {
			log.Fatal(err)
		}
		return
	}
	subcommands := map[string]subcommand{
		"burst":        burstCommand,
		"cache":        cacheCommand,
		"cold":         coldCommand,
		"disk":         diskCommand,
		"etcd":         peersCommand((*peers).besideEtcd, 3),
		"follow":       followCommand,
		"growth":       growthCommand,
		"keyspace":     keyspaceCommand,
		"idle":         idleCommand,
		"latency":      latencyCommand,
		"listing":      listingCommand,
		"memory":       memoryCommand,
		"multikey":     multikeyCommand,
		"mux":          peersCommand((*peers).besideMux, 5),
		"queue":        queueCommand,
		"ranges":       peersCommand((*peers).ranges, 3),
		"redis":        peersCommand((*peers).besideRedis, 3),
		"release":      releaseCommand,
		"requests":     peersCommand((*peers).requests, 3),
		"roundtrips":   roundtripsCommand,
		"scale":        scaleCommand,
		"scaleout":     scaleoutCommand,
		"share":        shareCommand,
		"slownode":     slowNodeCommand,
		"traffic":      peersCommand((*peers).traffic, 3),
		"transactions": peersCommand((*peers).transactions, 3),
		"trial":        trialCommand,
		"upkeep":       upkeepCommand,
		"volume":       volumeCommand,
		"ycsb":         ycsbCommand,
	}
	if len(os.Args) < 2 || subcommands[os.Args[1]] == nil {
		log.Fatalf("usage: bench NAME [flags], where NAME is one of %v", slices.Sorted(maps.Keys(subcommands)))
	}
	flags := pflag.NewFlagSet(os.Args[1], pflag.ExitOnError)
	run := subcommands[os.Args[1]](flags)
	_ = flags.Parse(os.Args[2:]) // it exits after an error
	if flags.NArg() > 0 {
		log.Fatalf("unexpected argument %q", flags.Arg(0))
	}
	out := &report{images: map[string]string{}, section: " of " + os.Args[1]}
	if role := os.Getenv(roleVariable); role == "" || role == roleIsolated { // The other roles write no results.
		commit, err := measuredCommit(context.Background(), flags)
		if err != nil {
			log.Fatalf("--docs: %v", err)
		}
		out.commit = commit
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, out)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

func programFlag(flags *pflag.FlagSet) *string {
	return flags.String("thunderdb", "../bin/thunderdb", "the `binary` to measure")
}

func docsFlag(flags *pflag.FlagSet) *string {
	return flags.String("docs", "", "the documentation `directory` to update, from committed code only; without it, results are only printed")
}
