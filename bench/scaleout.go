package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/internal/tool/launch"
)

// docs/design/scale.md states these.
const (
	clientsPerNode = 64
	keysPerNode    = 4000
	scaleoutWarmUp = 400 * time.Millisecond
)

// scaleout estimates how throughput grows when each node has its own CPU. The nodes get equal quotas of
// one CPU, and capacity is the number of requests per CPU second of the busiest node. The clusters of one
// system run at once and take turns.
type scaleout struct {
	*report
	sizes  []int
	quota  float64 // each node's fraction of a CPU
	rounds int
	length time.Duration // of one measurement
}

// scaleoutSystem is a system at any size, and its rows.
type scaleoutSystem struct {
	ofSize func(nodes int) *system
	rows   []*scaleoutRow
	// quotaFactor lowers the quota of a system that is too fast for the clients to saturate otherwise.
	quotaFactor float64
}

// routing is a way in which the clients of a system choose the node for a key.
type routing struct {
	name, color string
	dial        dialer
}

// scaleoutRow is a workload, and its results by cluster size.
type scaleoutRow struct {
	routing
	command string
	do      operation
	results []capacity
}

func (r *scaleoutRow) title() string { return r.name + ": " + r.command }

// growth returns the capacity at a size over that at the first size, for each round.
func (r *scaleoutRow) growth(size int) samples { return r.results[size].rates.over(r.results[0].rates) }

func scaleoutSystems(program string) []scaleoutSystem {
	rows := func(routings ...routing) (all []*scaleoutRow) {
		for _, r := range routings {
			all = append(all, &scaleoutRow{routing: r, command: "SET", do: client.put}, &scaleoutRow{routing: r, command: "GET", do: client.get})
		}
		return all
	}
	return []scaleoutSystem{
		{
			ofSize:      func(nodes int) *system { return thunderdb(program, "RF=3", nodes, 3) },
			quotaFactor: 1,
			rows:        rows(routing{"ThunderDB, any node", blue, dialRedis}, routing{"ThunderDB, owner-routed", lightBlue, atOwner(dialRedis)}),
		},
		{
			ofSize:      func(nodes int) *system { return redisCluster(nodes, 3) },
			quotaFactor: 0.5,
			rows:        rows(routing{"Redis Cluster", darkGray, dialRedisCluster}),
		},
	}
}

func scaleoutCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	var s scaleout
	program, docs := programFlag(flags), docsFlag(flags)
	only := flags.String("only", "", "a `regexp` that selects rows, such as \"any node: SET\"")
	flags.IntSliceVar(&s.sizes, "nodes", []int{3, 6, 12}, "cluster sizes; growth is relative to the first")
	flags.Float64Var(&s.quota, "quota", 0.07, "each node's fraction of a CPU; Redis gets half of that")
	flags.IntVar(&s.rounds, "rounds", 5, "measurements per figure")
	flags.DurationVar(&s.length, "time", 2*time.Second, "the length of one measurement")
	return func(ctx context.Context, r *report) error {
		if os.Getenv(roleVariable) == roleFiller {
			fillCaches(ctx)
			return nil
		}
		chosen, err := regexp.Compile(*only)
		switch {
		case err != nil:
			return fmt.Errorf("--only: %w", err)
		case s.rounds < 1 || s.length <= 0:
			return errors.New("--rounds and --time must be above 0")
		case slices.Min(s.sizes) < 3:
			return errors.New("--nodes: three replicas need at least 3 nodes")
		case s.quota < 0.01 || s.quota*float64(slices.Max(s.sizes)) > 1:
			return errors.New("--quota must be at least 0.01, and the quotas of the largest cluster must fit in one CPU")
		case *docs != "" && slices.ContainsFunc([]string{"only", "nodes", "quota"}, flags.Changed):
			return errors.New("--docs needs a full run, without --only, --nodes or --quota")
		}
		systems := selectScaleout(scaleoutSystems(*program), chosen)
		if len(systems) == 0 {
			return errors.New("--only matches no row of an installed system")
		}
		probe, err := newCPUGroup(s.quota) // If quotas are impossible, fail before any cluster starts.
		if err != nil {
			return err
		}
		if err := probe.Remove(); err != nil {
			return err
		}
		s.report = r
		s.section = " of scaleout"
		return isolated(ctx, func() error {
			if err := withTwoCPUs(ctx, func(nodeCPU string) error { return s.run(ctx, systems, nodeCPU) }); err != nil {
				return err
			}
			return s.save(*docs, "design/scale.md")
		})
	}
}

// selectScaleout returns the installed systems with only the chosen rows, and omits those that have none.
func selectScaleout(all []scaleoutSystem, chosen *regexp.Regexp) (systems []scaleoutSystem) {
	for _, sys := range all {
		sys.rows = slices.DeleteFunc(sys.rows, func(row *scaleoutRow) bool { return !chosen.MatchString(row.title()) })
		if len(sys.rows) > 0 && len(installed(sys.ofSize(3))) > 0 {
			systems = append(systems, sys)
		}
	}
	return systems
}

func (s *scaleout) run(ctx context.Context, systems []scaleoutSystem, nodeCPU string) error {
	s.table("", "", "nodes", "capacity (thousands/s)", "growth", "CPU per request (µs)", "peer messages per request", "quota used")
	var measured []*scaleoutRow
	for _, sys := range systems {
		quota := s.quota * sys.quotaFactor
		sized := each(s.sizes, sys.ofSize)
		for _, one := range sized {
			one.prefix = []string{"taskset", "--cpu-list", nodeCPU}
		}
		if err := runAll(ctx, sized, func(clusters []*cluster) error { return s.measure(ctx, clusters, sys.rows, quota) }); err != nil {
			return err
		}
		for _, row := range sys.rows {
			for size, result := range row.results {
				s.row(row.title(), fmt.Sprint(s.sizes[size]), result.rates.spread(), row.growth(size).ratio(),
					fmt.Sprintf("%.1f | %.2f | %.0f %%", result.micros.median(), result.messages.median(), 100*result.busiest.median()/quota))
			}
		}
		measured = append(measured, sys.rows...)
	}
	s.printf("\n![Capacity and its growth by cluster size](../images/scaleout.svg)\n")
	s.images["scaleout.svg"] = s.chart(measured)
	return nil
}

// loadedCluster is a cluster with its records, its clients and its quotas.
type loadedCluster struct {
	*cluster
	clients []client              // Client i is connected to node i modulo nodes.
	shares  map[string][][]string // by the name of a routing
	idle    idleUse
}

// measure fills in the results of the rows.
func (s *scaleout) measure(ctx context.Context, clusters []*cluster, rows []*scaleoutRow, quota float64) error {
	all := each(clusters, func(c *cluster) *loadedCluster { return &loadedCluster{cluster: c, shares: map[string][][]string{}} })
	for _, c := range all {
		defer func() { closeAll(c.clients) }()
		if err := c.setUp(ctx, rows); err != nil {
			return fmt.Errorf("%s, %d nodes: %w", c.name, c.nodes, err)
		}
	}
	if err := parallel(len(all), func(i int) (err error) {
		all[i].idle, err = all[i].measureIdle(ctx)
		return cmp.Or(err, all[i].limitCPU(quota))
	}); err != nil {
		return err
	}
	for _, row := range rows {
		log.Printf("measuring %s", row.title())
		row.results = make([]capacity, len(all))
		for range s.rounds {
			for size, c := range all {
				a, err := c.turn(ctx, row, s.length)
				if err != nil {
					return fmt.Errorf("%s, %d nodes: %w", row.title(), c.nodes, err)
				}
				row.results[size].add(a, c.idle)
			}
		}
	}
	return nil
}

// setUp stores the records and connects the clients.
func (c *loadedCluster) setUp(ctx context.Context, rows []*scaleoutRow) (err error) {
	records := keys(keysPerNode * c.nodes)
	for _, row := range rows {
		if c.shares[row.name], err = c.shareBy(row.dial, records); err != nil {
			return err
		}
	}
	for range 3 { // Repeated writes let each heap grow to its working size.
		if _, err := c.load(ctx, c.cluster, records); err != nil {
			return err
		}
	}
	for i := range clientsPerNode * c.nodes {
		to, err := connectRESP(c.cluster, i%c.nodes)
		if err != nil {
			return err
		}
		c.clients = append(c.clients, to)
	}
	return nil
}

// turn saturates the cluster, and observes it while all clients are busy.
func (c *loadedCluster) turn(ctx context.Context, row *scaleoutRow, length time.Duration) (activity, error) {
	var requests atomic.Int64
	var observed atomic.Bool
	shares := c.shares[row.name]
	loadErr := make(chan error, 1)
	go func() {
		loadErr <- parallel(len(c.clients), func(i int) error {
			for !observed.Load() {
				if err := row.do(c.clients[i], ctx, []string{pick(shares[i%c.nodes])}); err != nil {
					return err
				}
				requests.Add(1)
			}
			return nil
		})
	}()
	_ = launch.Sleep(ctx, scaleoutWarmUp) // observe returns the same error
	a, err := c.observe(ctx, length, &requests)
	observed.Store(true)
	if err := cmp.Or(err, <-loadErr); err != nil {
		return a, err
	}
	if a.requests == 0 {
		return a, errors.New("no request was answered; raise --time")
	}
	return a, nil
}

// chart draws the capacity and its growth, with a column for each command.
func (s *scaleout) chart(rows []*scaleoutRow) string {
	var c chart
	nodes := each(s.sizes, func(n int) float64 { return float64(n) })
	for column, command := range []string{"SET", "GET"} {
		var rates, growths []series
		for _, row := range rows {
			if row.command != command {
				continue
			}
			rate, growth := series{color: row.color}, series{color: row.color}
			for size, result := range row.results {
				rate.ys = append(rate.ys, result.rates.median())
				growth.ys = append(growth.ys, row.growth(size).median())
			}
			if column == 0 {
				c.legend(float64(20+165*len(rates)), 392, row.color, row.name)
			}
			rates = append(rates, rate)
			growths = append(growths, growth)
		}
		if len(rates) > 0 {
			c.curve(column, 0, fmt.Sprintf("%s: growth from %d nodes", command, s.sizes[0]), "nodes", nodes, growths...)
			c.curve(column, 1, command+": capacity (thousands/s)", "nodes", nodes, rates...)
		}
	}
	return c.svg(480, 405)
}
