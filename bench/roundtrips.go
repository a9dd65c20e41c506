package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"regexp"
	"slices"
	"time"

	"github.com/spf13/pflag"
	"github.com/valyala/fasthttp"

	"github.com/thunderdb/thunderdb/internal/launch"
	"github.com/thunderdb/thunderdb/test/testkit/roundtrips"
)

// tripLayout is the delays of a cluster, and the rows that are measured on it.
type tripLayout struct {
	suffix    string // of the names of its rows
	roundTrip time.Duration
	prefix    []string
	workloads []string
}

func tripLayouts(delay time.Duration) []tripLayout {
	return []tripLayout{
		{roundTrip: delay, workloads: []string{"GET", "SET", "INCR", "MGET10", "txn"}},
		// This row takes longer than those above together, so its single client runs beside theirs.
		{roundTrip: delay, workloads: []string{"pipeline-20"}},
		{suffix: ", in fsyncs", prefix: withSlowFsync(delay), workloads: []string{"SET", "MULTI"}},
	}
}

func (l tripLayout) title(workload string) string {
	names := map[string]string{
		"INCR": "INCR of a new key", "MGET10": "MGET of 10 keys", "txn": "a conditional transaction on two new keys",
		"MULTI": "MULTI on two new keys", "pipeline-20": "20 mixed commands in one pipeline",
	}
	return cmp.Or(names[workload], workload) + l.suffix
}

// systems returns ThunderDB and etcd.
func (l tripLayout) systems(program string) []*system {
	both := []*system{onDisk(program), etcd()}
	for _, s := range both {
		s.name += l.suffix
		s.roundTrip = l.roundTrip
		s.prefix = l.prefix
	}
	return both
}

// roundtripsCommand counts the serial round trips and fsyncs of requests, by making them much longer than all else.
func roundtripsCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	program := programFlag(flags)
	docs := docsFlag(flags)
	only := flags.String("only", "", "a `regexp` that selects rows")
	delay := flags.Duration("delay", 40*time.Millisecond, "the time of a round trip or an fsync")
	return func(ctx context.Context, r *report) error {
		chosen, err := regexp.Compile(*only)
		switch {
		case err != nil:
			return fmt.Errorf("--only: %w", err)
		case *delay <= 0:
			return errors.New("--delay must be above 0")
		case *docs != "" && slices.ContainsFunc([]string{"only", "delay"}, flags.Changed):
			return errors.New("--docs needs a full run, without --only or --delay")
		}
		var sides []*tripSide
		for _, l := range tripLayouts(*delay) {
			l.workloads = slices.DeleteFunc(l.workloads, func(w string) bool { return !chosen.MatchString(l.title(w)) })
			if len(l.workloads) == 0 {
				continue
			}
			for _, s := range l.systems(*program) {
				sides = append(sides, &tripSide{layout: l, system: s})
			}
		}
		if len(sides) == 0 {
			return errors.New("--only matches no row")
		}
		if err := os.Setenv("TMPDIR", "/dev/shm"); err != nil { // There, a real fsync takes no time.
			return err
		}
		systems := each(sides, func(s *tripSide) *system { return s.system })
		if err := runAll(ctx, systems, func(clusters []*cluster) error { return measureTrips(ctx, sides, clusters, *delay) }); err != nil {
			return err
		}
		reportTrips(r, sides)
		return r.save(*docs, "design/benchmarks.md")
	}
}

// tripSide is one system in one layout.
type tripSide struct {
	layout        tripLayout
	system        *system
	meter         roundtrips.Cluster
	workloads     map[string]roundtrips.Workload // those that the system has
	alone, loaded map[string]roundtrips.Result   // by workload
}

// measureTrips measures single clients on all clusters at once, because they need little CPU time.
// With many clients, the clusters take turns and are then stopped, so the busiest has the machine to itself.
func measureTrips(ctx context.Context, sides []*tripSide, clusters []*cluster, delay time.Duration) error {
	log.Print("measuring one client")
	err := parallel(len(sides), func(i int) (err error) {
		s := sides[i]
		if err := s.setUp(ctx, clusters[i], delay); err != nil {
			return fmt.Errorf("%s: %w", s.system.name, err)
		}
		s.alone, err = s.measure(ctx, 1, 22) // 18 samples remain, equally many at each of the three nodes.
		return err
	})
	if err != nil {
		return err
	}
	for i, s := range slices.Backward(sides) {
		log.Printf("measuring %d clients: %s", connections, s.system.name)
		if s.loaded, err = s.measure(ctx, connections, 12); err != nil {
			return err
		}
		clusters[i].kill()
	}
	return nil
}

func (s *tripSide) setUp(ctx context.Context, c *cluster, delay time.Duration) error {
	dial := func(node int) (net.Conn, error) { return net.Dial("tcp", c.addr(node, clientPort)) }
	s.meter = roundtrips.Cluster{Nodes: c.nodes, Dial: dial, Unit: delay, Pause: delay}
	if !c.ours() {
		return withConnections(c, c.nodes, c.nodes, dialEtcd, func(nodes []client) error {
			s.workloads = etcdWorkloads(ctx, nodes) // The cluster keeps these connections open.
			return nil
		})
	}
	s.workloads = map[string]roundtrips.Workload{"txn": createOverHTTP(c)}
	for _, w := range roundtrips.Workloads() {
		s.workloads[w.Name] = w
	}
	return launch.Sleep(ctx, 4*time.Second) // until the owners trust their own replicas
}

// createOverHTTP creates two keys with /v1/txn if both are absent, as etcdClient.createAll does.
func createOverHTTP(c *cluster) roundtrips.Workload {
	const format = `{"if":[{"key":%[1]q,"exists":false},{"key":%[2]q,"exists":false}],` +
		`"then":[{"op":"put","key":%[1]q,"value":"1"},{"op":"put","key":%[2]q,"value":"1"}]}`
	pool := &fasthttp.Client{ReadTimeout: requestTimeout}
	return roundtrips.Workload{Name: "/v1/txn", Run: func(r *roundtrips.Request) error {
		var request fasthttp.Request
		var response fasthttp.Response
		created := r.Keys(2)
		request.Header.SetMethod(fasthttp.MethodPost)
		request.SetRequestURI("http://" + c.addr(r.Node, httpPort) + "/v1/txn")
		request.SetBodyString(fmt.Sprintf(format, created[0], created[1]))
		err := pool.Do(&request, &response)
		if err == nil && !bytes.Contains(response.Body(), []byte(`"succeeded":true`)) {
			return fmt.Errorf("got the reply %s", response.Body())
		}
		return err
	}}
}

func (s *tripSide) measure(ctx context.Context, clients, requests int) (map[string]roundtrips.Result, error) {
	results := map[string]roundtrips.Result{}
	for _, name := range s.layout.workloads {
		w, found := s.workloads[name]
		if !found {
			continue
		}
		result, err := s.meter.Measure(ctx, w, roundtrips.Load{Clients: clients, Each: requests})
		if err == nil && s.system.ours() {
			err = launch.Sleep(ctx, time.Second) // The executor writes its keys back.
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.system.name, err)
		}
		results[name] = result
	}
	return results, nil
}

func reportTrips(r *report, sides []*tripSide) {
	cell := func(result roundtrips.Result) string {
		if result == nil {
			return "–"
		}
		return fmt.Sprintf("%.1f (%.1f–%.1f)", result.Mean(), result.Quantile(0), result.Quantile(0.99))
	}
	r.table("", "", "ThunderDB, one client", "etcd, one client", "ThunderDB, 100 clients", "etcd, 100 clients")
	for pair := range slices.Chunk(sides, 2) {
		ours := pair[0]
		theirs := pair[1]
		for _, w := range ours.layout.workloads {
			r.row(ours.layout.title(w), cell(ours.alone[w]), cell(theirs.alone[w]), cell(ours.loaded[w]), cell(theirs.loaded[w]))
		}
	}
}
