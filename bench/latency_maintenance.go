package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/thunderdb/thunderdb/internal/launch"
)

const (
	applicationRate      = 1000 // Half of these requests per second are writes.
	applicationDocuments = 200_000
	importedRecords      = 500_000
	// secondHalf is the prefix of half of the documents.
	secondHalf = "user/001"
	// maintainedNode gets the commands and the restarts. The application uses the other nodes.
	maintainedNode = 2
)

// liveCluster is a cluster that serves an application during maintenance.
type liveCluster struct {
	metered
	keys     []string // These are the documents that the application uses.
	rate     float64  // It is in requests per second.
	imported bool
}

// maintenanceTask is a row of the table. Its preparation is not measured, and may be nil.
type maintenanceTask struct {
	name         string
	prepare, run func(*liveCluster, context.Context) error
}

var maintenanceTasks = []maintenanceTask{
	{"nothing", nil, (*liveCluster).wait},
	{"a backup", nil, (*liveCluster).backUp},
	{"a restart", nil, (*liveCluster).restartGracefully},
	{"a crash and restart", nil, (*liveCluster).crash},
	{"`restore --overwrite`", (*liveCluster).backUp, (*liveCluster).restoreAll},
	{"an import of 500,000 small records", (*liveCluster).writeFile, (*liveCluster).importRecords},
	{"an index rebuild", (*liveCluster).discardIndexes, (*liveCluster).rebuildIndexes},
	{"a flush of those records, with its purge", (*liveCluster).prepareFlush, (*liveCluster).flush},
	{"a restore of 100,000 deleted documents", (*liveCluster).deleteHalf, (*liveCluster).restoreDeleted},
	{"a join", nil, (*liveCluster).addMember},
}

// taskResults has one sample of each kind per round.
type taskResults struct{ p99, seconds samples }

// latencyDuringMaintenance runs the selected tasks on a new cluster for each build and round.
func (p *peers) latencyDuringMaintenance(ctx context.Context, before []string, only *regexp.Regexp, rate float64) error {
	tasks := slices.DeleteFunc(slices.Clone(maintenanceTasks), func(t maintenanceTask) bool { return !only.MatchString(t.name) })
	if len(tasks) == 0 {
		return errors.New("--only matches no row")
	}
	builds := append([]string{p.program}, before...)
	results := each(builds, func(string) []taskResults { return make([]taskResults, len(tasks)) })
	for round := range p.rounds {
		for _, build := range turnOrder(round, len(builds)) {
			if err := runMaintenance(ctx, builds[build], tasks, rate, results[build]); err != nil {
				return err
			}
		}
	}

	columns := []string{"p99", "seconds"}
	for range before {
		columns = append(columns, "p99, earlier release", "seconds, earlier release")
	}
	p.table("", "During", columns...)
	for i, task := range tasks {
		var cells []string
		for _, build := range results {
			cells = append(cells, build[i].p99.spread(), fmt.Sprintf("%.1f", build[i].seconds.median()))
		}
		p.row(task.name, cells...)
	}
	return nil
}

func runMaintenance(ctx context.Context, program string, tasks []maintenanceTask, rate float64, results []taskResults) error {
	docs := newDocuments(applicationDocuments, 1000)
	s := onDisk(program).variant(", "+buildName(program), docs.dialHTTP)
	s.staysEmpty = true
	return s.run(ctx, func(c *cluster) error {
		if err := docs.load(ctx, c); err != nil {
			return err
		}
		live := &liveCluster{metered: metered{cluster: c}, keys: docs.keys, rate: rate}
		for i, task := range tasks {
			if err := live.measureTask(ctx, task, &results[i]); err != nil {
				return fmt.Errorf("%s: %w", task.name, err)
			}
		}
		return nil
	})
}

func (l *liveCluster) measureTask(ctx context.Context, task maintenanceTask, results *taskResults) error {
	if err := l.awaitIdle(ctx); err != nil {
		return err
	}
	if task.prepare != nil {
		if err := task.prepare(l, ctx); err != nil {
			return err
		}
	}
	isWrite := func(number int) bool { return number%2 == 0 }
	request := func(to client, number int) error {
		if isWrite(number) {
			return to.put(ctx, []string{pick(l.keys)})
		}
		return to.get(ctx, []string{pick(l.keys)})
	}
	took, err := l.pace(ctx, l.rate, request, func() error { return task.run(l, ctx) })
	if err != nil {
		return err
	}
	var written samples
	for number, latency := range took {
		if isWrite(number) {
			written = append(written, latency)
		}
	}
	p99 := written.quantile(0.99)
	seconds := float64(len(took)) / l.rate
	log.Printf("%s, %s: median %.0f ms and p99 %.0f ms in %.1f s", l.name, task.name, written.median(), p99, seconds)
	results.p99 = append(results.p99, p99)
	results.seconds = append(results.seconds, seconds)
	return nil
}

func (l *liveCluster) operate(ctx context.Context, args ...string) error {
	return command(ctx, l.program, append(args, "--addr", l.addr(maintainedNode, httpPort))...)
}

func (*liveCluster) wait(ctx context.Context) error { return launch.Sleep(ctx, 4*time.Second) }

// backUp takes a backup, unless an earlier row has.
func (l *liveCluster) backUp(ctx context.Context) error {
	if _, err := os.Stat(l.path("backups", 0)); err == nil {
		return nil
	}
	return l.operate(ctx, "backup", l.path("backups", 0))
}

func (l *liveCluster) restartGracefully(ctx context.Context) error {
	return l.restart(ctx, maintainedNode, syscall.SIGTERM)
}

func (l *liveCluster) crash(ctx context.Context) error {
	return l.restart(ctx, maintainedNode, syscall.SIGKILL)
}

func (l *liveCluster) restoreAll(ctx context.Context) error {
	return l.operate(ctx, "restore", l.path("backups", 0), "--yes", "--overwrite")
}

func (l *liveCluster) writeFile(context.Context) error {
	return writeRecords(l.path("records", 0), keys(importedRecords))
}

// importRecords fills a database of its own, which can be flushed without the documents.
func (l *liveCluster) importRecords(ctx context.Context) error {
	l.imported = true
	return l.operate(ctx, "import", "--db", "1", l.path("records", 0))
}

// discardIndexes stops a node, and deletes the file by which its store recognizes its indexes as current.
func (l *liveCluster) discardIndexes(ctx context.Context) error {
	if err := l.stop(ctx, maintainedNode, syscall.SIGTERM); err != nil {
		return err
	}
	files, err := filepath.Glob(filepath.Join(l.path("data", maintainedNode), "pebble", "OPTIONS-*"))
	for _, file := range files {
		err = errors.Join(err, os.Remove(file))
	}
	return err
}

func (l *liveCluster) rebuildIndexes(ctx context.Context) error {
	if err := l.resume(ctx, maintainedNode); err != nil {
		return err
	}
	return await(ctx, func() error {
		logged, err := os.ReadFile(l.path("log", maintainedNode))
		if !bytes.Contains(logged, []byte("built the summaries of all partitions")) {
			return cmp.Or(err, errors.New("the indexes are not rebuilt"))
		}
		return nil
	})
}

func (l *liveCluster) prepareFlush(ctx context.Context) error {
	if l.imported {
		return l.awaitHealthy(ctx)
	}
	return cmp.Or(l.writeFile(ctx), l.importRecords(ctx), l.awaitIdle(ctx))
}

func (l *liveCluster) flush(ctx context.Context) error {
	if err := l.withRESP(func(conn *respClient) error { return conn.pipeline(args{"SELECT", 1}, args{"FLUSHDB"}) }); err != nil {
		return err
	}
	return launch.Await(ctx, 500*time.Millisecond, 5*time.Minute, func() error {
		for node := range l.nodes {
			metrics, err := l.metrics(ctx, node)
			if stored := metrics["thunderdb_keys"]; stored != applicationDocuments {
				return cmp.Or(err, fmt.Errorf("node %d still stores %.0f keys", node, stored))
			}
		}
		return nil
	})
}

// deleteHalf leaves the other half of the documents to the application.
func (l *liveCluster) deleteHalf(ctx context.Context) error {
	l.keys = l.keys[:applicationDocuments/2]
	return cmp.Or(l.backUp(ctx), l.operate(ctx, "delete", "--prefix", secondHalf), l.awaitIdle(ctx))
}

func (l *liveCluster) restoreDeleted(ctx context.Context) error {
	return l.operate(ctx, "restore", l.path("backups", 0), "--yes", "--prefix", secondHalf)
}

func (l *liveCluster) addMember(ctx context.Context) error {
	if err := l.addNode(); err != nil {
		return err
	}
	return l.form(ctx, l.cluster)
}
