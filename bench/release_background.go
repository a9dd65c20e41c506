package main

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/internal/launch"
)

// These rows measure work that timers start, so all sides are observed over the same period.

// measureAll returns the expense of each side while do runs.
func measureAll(ctx context.Context, sides []*metered, do func() error) (all []expense, _ error) {
	if len(sides) == 0 {
		return nil, do()
	}
	last := len(sides) - 1
	used, err := sides[last].measurePart(ctx, func() (err error) {
		all, err = measureAll(ctx, sides[:last], do)
		return err
	})
	return append(all, used), err
}

// expiry measures the whole life of keys with a TTL.
func (r *release) expiry(ctx context.Context) error {
	const (
		rounds   = 4
		perRound = 60_000
		total    = rounds * perRound
		pause    = 15 * time.Second
		cleanup  = 30 * time.Second
	)
	row := releaseRow{name: "expiry: keys with a TTL", unit: "µs of CPU"}
	if !r.selects(row) {
		return nil
	}
	oneNode := func(program string) *system {
		s := thunderdb(program, "one node, disk", 1, 1, "--store", "disk:DIR")
		s.staysEmpty = true
		return s
	}
	all := keys(total)
	return r.withSides(ctx, oneNode, nil, func(sides []*metered) error {
		used, err := measureAll(ctx, sides, func() error {
			for round := range rounds {
				next := time.Now().Add(pause)
				for _, i := range turnOrder(round, len(sides)) {
					if err := sides[i].sweep(ctx, [][]string{all[round*perRound:][:perRound]}, putWithTTL); err != nil {
						return fmt.Errorf("%s: %w", sides[i].name, err)
					}
				}
				if err := launch.Sleep(ctx, time.Until(next)); err != nil {
					return err
				}
			}
			return launch.Sleep(ctx, cleanup)
		})
		if err != nil {
			return err
		}
		for i, m := range sides {
			if err := m.withRESP(checkEmpty); err != nil {
				return fmt.Errorf("%s: %w", m.name, err)
			}
			row.add(i, newTurn(used[i].CPU*1e6/total, used[i], total))
		}
		r.print(row)
		return nil
	})
}

func putWithTTL(c client, _ context.Context, keys []string) error { //nolint:revive // It is an operation, like client.put.
	sessions := records{size: 200}
	return c.(*respClient).pipeline(each(keys, func(key string) args { return args{"SET", key, sessions.value(nil, key), "EX", 3} })...)
}

func checkEmpty(conn *respClient) error {
	size, err := redis.Int(conn.Do("DBSIZE"))
	if err == nil && size > 0 {
		return fmt.Errorf("%d keys have not expired", size)
	}
	return err
}

// idle measures nodes that hold a small store and get no requests.
func (r *release) idle(ctx context.Context) error {
	const (
		startup = 20 * time.Second // This covers the first scrub.
		window  = 70 * time.Second // Earlier releases scrub a small store about every 35 s.
		day     = 24 * time.Hour
	)
	diskReads := releaseRow{name: "idle: disk reads", unit: "GB/day"}
	cpu := releaseRow{name: "idle: CPU", unit: "% of a core"}
	wakeups := releaseRow{name: "idle: wake-ups", unit: "per second"}
	if !r.selects(diskReads, cpu, wakeups) {
		return nil
	}
	return r.withSides(ctx, overHTTP, r.peers, func(sides []*metered) error {
		if err := parallel(len(sides), func(i int) error { return fillSmallStore(ctx, sides[i]) }); err != nil {
			return err
		}
		if err := launch.Sleep(ctx, startup); err != nil {
			return err
		}
		all, err := measureAll(ctx, sides, func() error { return launch.Sleep(ctx, window) })
		if err != nil {
			return err
		}
		for i, used := range all {
			nodeSeconds := used.Seconds * float64(sides[i].nodes)
			diskReads.add(i, turn{result: used.DiskRead / nodeSeconds * day.Seconds() / 1e9})
			cpu.add(i, newTurn(100*used.CPU/nodeSeconds, used, nodeSeconds))
			wakeups.add(i, turn{result: used.Wakeups / nodeSeconds})
		}
		r.print(diskReads, cpu, wakeups)
		return nil
	})
}

// fillSmallStore writes 16 MB. It then restarts ThunderDB, which moves the data from the WAL to the SSTables that a scrub reads.
func fillSmallStore(ctx context.Context, m *metered) error {
	if err := m.fill(ctx, largeValues.keys(4000)); err != nil || !m.ours() {
		return err
	}
	nodes := m.running()
	for _, node := range nodes {
		if err := m.stop(ctx, node, syscall.SIGTERM); err != nil {
			return err
		}
	}
	return m.resume(ctx, nodes...)
}
