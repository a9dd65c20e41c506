package nodetest

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

const progressPartitions = 128

// progressShapes returns the entry with a number, for each kind of data.
var progressShapes = map[string]func(i, partition int) kv.Entry{
	"small keys":   func(int, int) kv.Entry { return kv.Entry{Value: []byte("v")} },
	"large values": func(int, int) kv.Entry { return kv.Entry{Value: make([]byte, 20_000)} },
	"tombstones":   func(i, _ int) kv.Entry { return kv.Entry{Deleted: i%10 > 0} },
	"skewed": func(_, partition int) kv.Entry {
		if partition < progressPartitions/8 {
			return kv.Entry{Value: make([]byte, 50_000)}
		}
		return kv.Entry{Value: []byte("v")}
	},
}

// transferSize is about what an entry takes on the wire.
func transferSize(e *kv.Entry) int { return len(e.Key) + len(e.Value) + 40 }

// progressData returns enough entries for many batches of a transfer, and their size.
func progressData(shape func(i, partition int) kv.Entry, scale int) (ops []kv.Op, size int) {
	for i := 0; i < scale*12_000 && size < scale*16<<20; i++ {
		key := fmt.Append(nil, "key", i)
		op := kv.Op{Verb: kv.Put, Entry: shape(i, kv.Partition(key, progressPartitions))}
		op.Key = key
		if op.Deleted {
			op = kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: key}}
		}
		ops = append(ops, op)
		size += transferSize(&op.Entry)
	}
	return ops, size
}

func TestReportedProgressMatchesStoredShare(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]struct {
		nodes, replicas int
		scale           int // It makes up for the data that does not move.
		receivers       []string
		start           func(*testing.T, *Cluster)
	}{
		"join": {2, 2, 1, []string{"n3"}, func(_ *testing.T, c *Cluster) { c.Start("n3") }},
		"leave": {3, 1, 3, []string{"n1", "n2"}, func(t *testing.T, c *Cluster) {
			c.setMember("n3", false)
			must(t, c.Node("n3").Leave(t.Context(), node.ChangeOptions{}))
		}},
		"refill": {3, 3, 1, []string{"n2"}, func(_ *testing.T, c *Cluster) {
			all := make([]int, progressPartitions)
			for p := range all {
				all[p] = p
			}
			c.damage("n2", all, nil)()
		}},
	} {
		for kind, shape := range progressShapes {
			t.Run(name+"/"+kind, func(t *testing.T) {
				t.Parallel()
				Bubble(t, func(t *testing.T) {
					ops, size := progressData(shape, change.scale)
					c := New(t, Options{
						Seed: 1, Nodes: []string{"n1", "n2", "n3"}[:change.nodes], Replicas: change.replicas, Partitions: progressPartitions,
						TransferRate: int64(size / change.scale / 60), Grace: time.Hour, damages: true,
						summaries: name != "leave", // Without them, the sources estimate the sizes.
					})
					for _, reply := range c.DoAll(t.Context(), "n1", ops) {
						must(t, reply.Err)
					}
					c.Pass(time.Second)
					change.start(t, c)
					checkProgress(t, watchProgress(t, c, change.receivers))
				})
			})
		}
	}
}

// progressSample is what the status has said at one time, and what the receivers had stored by then.
type progressSample struct {
	at       time.Time
	reported float64
	left     time.Duration
	stored   int
}

var progressText = regexp.MustCompile(`\((\d+)%(?:, about (\d+) seconds? left)?`)

// watchProgress samples a copy. The last sample is from after its end.
func watchProgress(t *testing.T, c *Cluster, receivers []string) (samples []progressSample) {
	t.Helper()
	stored := func() (size int) {
		for _, name := range receivers {
			for _, e := range c.entries(name) {
				size += transferSize(&e)
			}
		}
		return size
	}
	before := stored()
	for range 100 {
		c.Pass(2 * time.Second)
		status, err := c.Node("n1").Status(t.Context())
		must(t, err)
		sample := progressSample{at: time.Now(), stored: stored() - before}
		match := progressText.FindStringSubmatch(fmt.Sprint(status.Problems))
		if match == nil && len(samples) > 0 {
			return append(samples, sample)
		}
		if match != nil {
			percent, _ := strconv.Atoi(match[1])
			seconds, _ := strconv.Atoi(match[2])
			sample.reported = float64(percent) / 100
			sample.left = time.Duration(seconds) * time.Second
			samples = append(samples, sample)
		}
	}
	t.Fatalf("the copy has not ended, after %d reports of progress", len(samples))
	return nil
}

func checkProgress(t *testing.T, samples []progressSample) {
	t.Helper()
	end := samples[len(samples)-1]
	took := end.at.Sub(samples[0].at)
	var worst float64
	estimates := 0
	for _, s := range samples[:len(samples)-1] {
		share := float64(s.stored) / float64(end.stored)
		worst = max(worst, math.Abs(s.reported-share))
		if s.left == 0 || share < 0.6 { // Before that, the batches in flight are a large part of so little data.
			continue
		}
		estimates++
		if left := end.at.Sub(s.at); (s.left - left).Abs() > took/2 {
			t.Errorf("at %.0f %%, the time left was given as %v, but was %v of %v", 100*share, s.left, left, took)
		}
	}
	t.Logf("largest error: %.1f points", 100*worst)
	if worst > 0.03 || estimates == 0 {
		t.Errorf("the share was off by %.1f points, and the time left was given %d times: %+v", 100*worst, estimates, samples)
	}
}
