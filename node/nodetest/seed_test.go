package nodetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
)

// seedKeys is the number of keys in each file. Reading one takes seedPace.
const (
	seedKeys = 100
	seedPace = 50 * time.Millisecond
)

// emptyFile names the file without records. Any other file F has the keys F0, F1 and so on.
const emptyFile = "empty"

// seededCluster is a cluster whose nodes load files, as serve --data does.
type seededCluster struct {
	*Cluster
	t       *testing.T
	files   sync.Map     // the name of each node's file, which applies at its next start
	errs    sync.Map     // the last result of each node's LoadOnce
	read    atomic.Int64 // records, by all loads
	hasOpen atomic.Bool  // A node has served clients.
}

// loadingLayer repeats a node's load until that succeeds.
type loadingLayer struct {
	load    func(context.Context) error
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func (l *loadingLayer) start() {
	ctx, cancel := context.WithCancel(context.Background())
	l.cancel = cancel
	l.running.Go(func() {
		for l.load(ctx) != nil {
			if !sleep.For(ctx, time.Second) {
				return
			}
		}
	})
}

func (l *loadingLayer) stop() {
	l.cancel()
	l.running.Wait()
}

// withSeededCluster starts three nodes together. files has the name of each one's file, or "". The test fails if a
// record is read after any node has served clients.
func withSeededCluster(t *testing.T, files [3]string, test func(c *seededCluster)) {
	Bubble(t, func(t *testing.T) {
		c := &seededCluster{t: t}
		c.Cluster = New(t, Options{FoundingWait: 2 * time.Second, assemble: c.assemble, extend: c.extend})
		for i, name := range three {
			c.files.Store(name, files[i])
			c.Start(name)
		}
		c.running.Go(c.watchOpening)
		test(c)
	})
}

func (c *seededCluster) fileOf(name string) string {
	stored, _ := c.files.Load(name)
	file, _ := stored.(string)
	return file
}

func (c *seededCluster) assemble(ctx context.Context, l *life, cfg node.Config) (program, error) {
	tracker := new(datafile.Tracker)
	if file := c.fileOf(l.name); file != "" {
		tracker.Announce(file)
	}
	return c.newBareNode(datafile.WithTracker(ctx, tracker), l, cfg)
}

func (c *seededCluster) extend(l *life, cfg *node.Config) layer {
	if !cfg.Ring.Founder {
		cfg.Ring.FoundingWait = 0 // The node would otherwise exit while it meets no member, and only a server restarts it.
	}
	file := c.fileOf(l.name)
	if file == "" {
		return nil
	}
	return &loadingLayer{load: func(ctx context.Context) error {
		_, err := l.node.LoadOnce(ctx, c.seedOf(ctx, file))
		c.errs.Store(l.name, err)
		return err
	}}
}

func (c *seededCluster) seedOf(ctx context.Context, file string) node.Seed {
	keys := seedKeys
	if file == emptyFile {
		keys = 0
	}
	read := func(add func(node.Record) error) error {
		for i := range keys {
			if !sleep.For(ctx, seedPace) {
				return ctx.Err()
			}
			if c.hasOpen.Load() {
				c.t.Errorf("record %d of %s is loaded after a node has served clients", i, file)
			}
			c.read.Add(1)
			key := fmt.Append(nil, file, i)
			if err := errors.Join(add(node.Record{Key: key, Value: []byte("first")}), add(node.Record{Key: key, Value: []byte("last")})); err != nil {
				return err
			}
		}
		return nil
	}
	check := func() (int64, error) { return int64(2 * keys), nil }
	return node.Seed{ID: file, Check: check, Read: read, Report: func(node.Failure) {}}
}

func (c *seededCluster) serves(name string) bool { return c.Node(name).AwaitedData() == nil }

func (c *seededCluster) watchOpening() {
	for !c.hasOpen.Load() && sleep.For(c.t.Context(), 5*time.Millisecond) {
		c.hasOpen.Store(slices.ContainsFunc(c.Live(), c.serves))
	}
}

// awaitRead waits until the loads have read some more records.
func (c *seededCluster) awaitRead(records int64) {
	want := c.read.Load() + records
	c.Await("the load's progress", func() error {
		if got := c.read.Load(); got < want {
			return fmt.Errorf("%d of %d records were read", got, want)
		}
		return nil
	})
}

func (c *seededCluster) restartWith(name, file string) {
	c.Kill(name)
	c.files.Store(name, file)
	c.Restart(name)
}

// awaitFiles waits until all running nodes serve, and requires exactly the keys of some files.
func (c *seededCluster) awaitFiles(files ...string) {
	c.t.Helper()
	var got map[string]string
	c.Await("the opening", func() (err error) {
		for _, name := range c.Live() {
			err = errors.Join(err, c.Node(name).AwaitedData())
		}
		if err == nil {
			got, err = c.List(c.Live()[0])
		}
		return err
	})
	if len(got) != len(files)*seedKeys {
		c.t.Errorf("the cluster has %d keys, want those of %q", len(got), files)
	}
	for _, file := range files {
		for i := range seedKeys {
			if key := fmt.Sprint(file, i); got[key] != "last" {
				c.t.Fatalf("%s is %q", key, got[key])
			}
		}
	}
}

// wantInterrupted requires that the cluster stays closed, and that its status names the node whose file it awaits.
func (c *seededCluster) wantInterrupted(loader string) {
	c.t.Helper()
	c.Pass(2 * time.Minute)
	if c.hasOpen.Load() {
		c.t.Fatal("a node has served clients")
	}
	for _, name := range c.Live() {
		status, _ := c.Node(name).Status(c.t.Context())
		advises := func(p health.Problem) bool {
			return p.Kind == problemkind.DataLoading && strings.Contains(p.Do, "start "+loader+" with the same --data")
		}
		if status.State != health.Down || !slices.ContainsFunc(status.Problems, advises) {
			c.t.Errorf("%s reports %s: %+v", name, status.State, status.Problems)
		}
	}
}

func TestClusterOpensOnceEachFileOfItsCreatorsIsLoaded(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		files [3]string
		want  []string
	}{
		"the same file":    {[3]string{"a", "a", "a"}, []string{"a"}},
		"only the creator": {[3]string{"a", "", ""}, []string{"a"}},
		"only another":     {[3]string{"", emptyFile, "a"}, []string{"a"}},
		"different files":  {[3]string{"b", "a", "a"}, []string{"a", "b"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withSeededCluster(t, test.files, func(c *seededCluster) {
				c.awaitRead(10)
				c.Start("n4")
				c.awaitFiles(test.want...)
				if got := c.read.Load(); got != int64(len(test.want)*seedKeys) {
					c.t.Errorf("%d records were read", got)
				}
			})
		})
	}
}

func TestLoadNeedsNoOtherNodeWithTheSameFile(t *testing.T) {
	t.Parallel()
	withSeededCluster(t, [3]string{"a", "a", "a"}, func(c *seededCluster) {
		c.AwaitSettled()
		c.Kill("n3")
		c.awaitFiles("a")
		c.Restart("n3")
		c.awaitFiles("a")
	})
}

func TestInterruptedLoadKeepsTheClusterClosed(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		resume func(c *seededCluster)
		want   []string
	}{
		"the same file": {func(c *seededCluster) { c.restartWith("n1", "a") }, []string{"a"}},
		"another file":  {func(c *seededCluster) { c.restartWith("n1", "b") }, []string{"b"}},
		"an empty file": {func(c *seededCluster) { c.restartWith("n1", emptyFile) }, nil},
		"a new node of the same name": {func(c *seededCluster) {
			c.files.Store("n1", "a")
			c.Wipe("n1")
		}, []string{"a"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withSeededCluster(t, [3]string{"a", "", "a"}, func(c *seededCluster) {
				c.AwaitSettled()
				c.awaitRead(20)
				c.Kill("n1")
				c.wantInterrupted("n1")
				c.restartWith("n1", "")
				c.restartWith("n2", "")
				c.wantInterrupted("n1")
				test.resume(c)
				c.awaitFiles(test.want...)
			})
		})
	}
}

func TestEditedFileIsRefusedIfAFlushWouldRemoveAnother(t *testing.T) {
	t.Parallel()
	withSeededCluster(t, [3]string{"a", "b", ""}, func(c *seededCluster) {
		c.awaitRead(seedKeys + 20)
		c.restartWith("n2", "c")
		c.Await("the refusal", func() error {
			stored, _ := c.errs.Load("n2")
			err, _ := stored.(error)
			if _, isRefused := errors.AsType[datafile.Refusal](err); !isRefused {
				return fmt.Errorf("the load has returned %w", err)
			}
			return nil
		})
		c.restartWith("n2", "b")
		c.awaitFiles("a", "b")
	})
}

func TestNoNodeServesPartOfTheInitialDataUnderFaults(t *testing.T) {
	t.Parallel()
	for round := range rounds(t, 8) {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			t.Parallel()
			withSeededCluster(t, [3]string{"a", "b", "a"}, func(c *seededCluster) {
				random := rand.New(rand.NewPCG(c.Seed(), uint64(round))) //nolint:gosec // The seed repeats a run.
				wait := func() { c.Pass(time.Duration(random.Int64N(int64(8 * time.Second)))) }
				c.awaitRead(1)
				for fault := range 4 {
					wait()
					victim := three[random.IntN(len(three))]
					switch random.IntN(4) {
					case 0:
						c.Kill(victim)
						wait()
						c.Restart(victim)
					case 1:
						c.Pause(victim)
						wait()
						c.Resume(victim)
					case 2:
						c.Partition([]string{victim}, slices.DeleteFunc(c.Live(), func(name string) bool { return name == victim }))
						wait()
						c.Heal()
					default:
						c.Start(fmt.Sprint("joiner", fault))
					}
				}
				c.awaitFiles("a", "b")

				c.AwaitSettled()
				must(c.t, c.Delete("n2", "a0", ""))
				for _, name := range three {
					c.Kill(name)
					c.Restart(name)
				}
				c.Pass(time.Minute)
				if _, err := c.Get("n1", "a0", ""); !errors.Is(err, kv.ErrNotFound) {
					c.t.Errorf("the deleted key: %v", err)
				}
			})
		})
	}
}
