package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"regexp"
	"slices"
	"time"
)

// comparison is ThunderDB and a peer, with the workloads in which they are compared.
type comparison struct {
	ours      func(program string) *system
	theirs    *system
	keys      int
	workloads []workload
}

// largeValue is 100 KB that do not compress.
var largeValue = func() []byte {
	value := make([]byte, 100_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value) // it never fails
	return value
}()

var largeWrites = workload{"writes of 100 KB", func(to client, _ context.Context, keys []string) error {
	from := rand.IntN(1000) // so that neighboring values differ
	_, err := to.(*respClient).Do("SET", "large"+keys[0], largeValue[from:])
	return err
}, commandClients, 1}

func comparisons() []comparison {
	named := func(name string) func(string) *system {
		return func(program string) *system {
			all := systems(program)
			return all[slices.IndexFunc(all, func(s *system) bool { return s.name == "ThunderDB, "+name })]
		}
	}
	byHTTP := func(suffix string, dial func(*cluster, int) (client, error)) func(string) *system {
		return func(program string) *system {
			sys := named("RF=3, disk, HTTP")(program)
			sys.name, sys.dial = sys.name+suffix, dial
			return sys
		}
	}
	oneNode := func(c *cluster, _ int) (client, error) { return dialHTTP(c, 0) }
	return []comparison{
		{named("RF=1"), redisCluster(), keyCount, workloads[:4]},
		{named("RF=1, owner-routed"), redisCluster(), keyCount, workloads[:2]},
		{byHTTP(", one node", oneNode), etcd(), commandKeys, workloads[:2]},
		{byHTTP(", owner-routed", dialHTTPOwner), etcd(), commandKeys, workloads[:2]},
		{named("RF=3, disk"), syncedRedis(), 2000, []workload{largeWrites}},
	}
}

// ratios measures ThunderDB against one peer at a time. Both run at once and take turns, so each
// ratio is of two neighboring measurements. only selects by "system: workload".
func (r *report) ratios(ctx context.Context, only *regexp.Regexp) error {
	r.table("Side by side (thousands of requests/s)", "workload", "rate", "CPU (µs)", "peer", "its rate", "its CPU (µs)", "ratio")
	for _, cmp := range comparisons() {
		ours := cmp.ours(r.program)
		cmp.workloads = slices.DeleteFunc(slices.Clone(cmp.workloads), func(w workload) bool {
			return !only.MatchString(ours.name + ": " + w.name)
		})
		if r.before != "" {
			cmp.theirs = cmp.ours(r.before)
			cmp.theirs.name += ", before"
		}
		if _, err := cmp.theirs.version(); err != nil || len(cmp.workloads) == 0 {
			continue
		}
		log.Printf("side by side: %s", ours.name)
		if err := r.compare(ctx, cmp, ours); err != nil {
			return fmt.Errorf("%s: %w", ours.name, err)
		}
	}
	return nil
}

func (r *report) compare(ctx context.Context, cmp comparison, ours *system) error {
	var sides [2]*cluster
	var shares [2][][]string
	for i, sys := range []*system{ours, cmp.theirs} {
		c, err := sys.open(ctx)
		if err != nil {
			return err
		}
		defer c.close()
		if shares[i], err = c.prepare(ctx, keys(cmp.keys)); err != nil {
			return err
		}
		sides[i] = c
	}
	for _, w := range cmp.workloads {
		var rates, micros [2]samples
		var ratios samples
		for round := range r.rounds {
			for i, c := range sides {
				rate, cpu, err := c.saturate(ctx, shares[i], w, r.each)
				if err == nil {
					err = c.quiesce(ctx)
				}
				if err != nil {
					return err
				}
				rates[i], micros[i] = append(rates[i], rate), append(micros[i], cpu)
			}
			ratios = append(ratios, rates[0][round]/rates[1][round])
		}
		r.printf("| %s | %s | %.1f | %.1f | %s | %.1f | %.1f | %.2f (%.2f–%.2f) |\n", ours.name, w.name,
			rates[0].quantile(0.5)/1000, micros[0].quantile(0.5), cmp.theirs.name, rates[1].quantile(0.5)/1000, micros[1].quantile(0.5),
			ratios.quantile(0.5), ratios.quantile(0), ratios.quantile(1))
	}
	return nil
}

// quiesce waits until the nodes use under a tenth of a core, so that their compactions do not
// count against the system that is measured next.
func (c *cluster) quiesce(ctx context.Context) error {
	const window = 200 * time.Millisecond
	return await(ctx, func() error {
		before, _, err := c.usage()
		if err != nil {
			return err
		}
		time.Sleep(window)
		after, _, err := c.usage()
		if err == nil && after-before > window/10 {
			return fmt.Errorf("%s is still busy", c.name)
		}
		return err
	})
}
