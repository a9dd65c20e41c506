//go:build linux

// Command scale measures clusters of 5 to 100 nodes on this machine. It writes the table of
// docs/scale.md, which says what is measured, and draws docs/scale.svg.
//
// It runs on Linux, whose kernel counts the traffic. Begin with measure.go.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"slices"

	"github.com/spf13/pflag"
)

// roleVariable is in the environment of the processes that this program starts of itself.
const (
	roleVariable = "SCALE_ROLE"
	roleIsolated = "isolated" // measures, in a network of its own
	roleHost     = "host"     // runs nodes
)

func main() {
	sizes := pflag.IntSlice("nodes", []int{5, 10, 20, 40, 70, 100}, "the sizes of the clusters")
	docs := pflag.String("docs", "", "the `directory` of scale.md; without it the table is only printed")
	profiles := pflag.String("profiles", "", "a `directory` for CPU profiles of the joins")
	pflag.Parse()
	if slices.Min(*sizes) < observers {
		log.Fatalf("--nodes: want at least %d", observers)
	}
	var err error
	if os.Getenv(roleVariable) == roleHost {
		err = serveHost()
	} else {
		err = isolated(func() error { return run(context.Background(), *sizes, *docs, *profiles) })
	}
	if err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, sizes []int, docs, profiles string) error {
	var results []result
	fmt.Print(tableHead())
	for _, size := range sizes {
		r, err := measure(ctx, size, profiles)
		if err != nil {
			return fmt.Errorf("%d nodes: %w", size, err)
		}
		fmt.Print(tableRow(r))
		results = append(results, r)
	}
	if docs == "" {
		return nil
	}
	return report(docs, results)
}
