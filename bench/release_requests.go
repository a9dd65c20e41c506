package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"slices"
	"time"
)

// scenario is a cluster, its data and the workloads to measure on it.
type scenario struct {
	name      string
	system    func(program string) *system
	keys      func() (unused, used []string)
	workloads []workload
}

// httpScenario has short turns for writes too, because several systems take turns.
func httpScenario() scenario {
	puts := workloads[writes]
	puts.long = false
	fewKeys := func() (unused, used []string) { return nil, keys(len(commandKeys)) }
	return scenario{"HTTP, disk", overHTTP, fewKeys, []workload{workloads[reads], puts}}
}

// furtherScenarios run only if --only selects them.
func furtherScenarios() []scenario {
	inMemory := func(replicas int) func(string) *system {
		return func(program string) *system { return thunderdb(program, "in memory", 3, replicas) }
	}
	usual := func() (unused, used []string) { return nil, keys(keyCount) }
	transactions := []workload{{name: "writes, two per MULTI", do: putInMulti, clients: connections, depth: 2}}
	return append([]scenario{
		{"memory, RF=3", inMemory(3), usual, workloads[:2]},
		{"memory, RF=1", inMemory(1), usual, []workload{workloads[pipelinedWrites]}},
		{"disk", onDisk, usual, []workload{workloads[writes], workloads[singleClient], workloads[pipelinedWrites]}},
		{"transactions, memory", inMemory(3), usual, transactions},
		{"transactions, disk", onDisk, usual, transactions},
		{"messages, memory", inMemory(3), usual, messageWorkloads()},
		{"messages, disk", onDisk, usual, messageWorkloads()},
	}, diskScenarios()...)
}

// putInMulti writes keys in one transaction. The client must speak the Redis protocol.
func putInMulti(c client, _ context.Context, keys []string) error { //nolint:revive // It is an operation, like client.put.
	var writes []args
	for _, key := range keys {
		writes = append(writes, args{"SET", key, valueOf(key)})
	}
	return c.(*respClient).pipeline(inMulti(writes)...)
}

// requests measures the selected workloads of a scenario on all builds, and on any peers.
func (r *release) requests(ctx context.Context, s scenario, peers ...*system) error {
	title := func(w workload) string { return s.name + ": " + w.name }
	chosen := slices.DeleteFunc(slices.Clone(s.workloads), func(w workload) bool { return !r.only.MatchString(title(w)) })
	if len(chosen) == 0 {
		return nil
	}
	return r.withSides(ctx, s.system, peers, func(sides []*metered) error {
		unused, used := s.keys()
		shares := slices.Repeat([][]string{used}, sides[0].nodes)
		clusters := each(sides, func(m *metered) *cluster { return m.cluster })
		if err := loadAndWarm(ctx, clusters, unused, shares, r.length); err != nil {
			return err
		}
		for _, w := range chosen {
			row := releaseRow{name: title(w), unit: rateUnit}
			// The order is fixed, so that all sides rest equally long. A node that rests for long releases its heap.
			for round := range r.rounds + 1 {
				for i := range sides {
					t, err := r.requestTurn(ctx, sides[i], shares, w)
					if err != nil {
						return fmt.Errorf("%s: %w", sides[i].name, err)
					}
					if round > 0 { // The first round only warms up.
						row.add(i, t)
					}
				}
			}
			r.print(row)
		}
		for _, m := range sides {
			_, resident, err := m.usage()
			if err != nil {
				return err
			}
			log.Printf("%s: the largest node has %d MiB resident", m.name, resident>>20)
		}
		return nil
	})
}

// requestTurn runs a workload once. Its costs include the compactions that follow.
func (r *release) requestTurn(ctx context.Context, m *metered, shares [][]string, w workload) (turn, error) {
	var t throughput
	used, err := m.measurePart(ctx, func() error { return cmp.Or(m.saturate(ctx, shares, w, r.length, &t), m.awaitIdle(ctx)) })
	if err != nil {
		return turn{}, err
	}
	return newTurn(t.rates[0], used, t.requests), nil
}

// loadAndWarm loads clusters at once, with the keys in use last, and then warms their caches.
func loadAndWarm(ctx context.Context, sides []*cluster, unused []string, shares [][]string, length time.Duration) error {
	all := slices.Concat(unused, shares[0])
	if err := parallel(len(sides), func(i int) error { return cmp.Or(sides[i].fill(ctx, all), sides[i].awaitIdle(ctx)) }); err != nil {
		return err
	}
	for _, c := range sides {
		if c.load == nil { // Single writes have filled the caches.
			continue
		}
		if _, err := alternate(ctx, []side{{c, shares, workloads[pipelinedReads]}}, 2, length); err != nil {
			return err
		}
	}
	return nil
}
