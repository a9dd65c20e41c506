package nodetest

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

const (
	largeStringBytes = 1_000_000
	slowApply        = 300 * time.Millisecond
)

// pipelineOnSlowStores sets keys to large strings of zeros, and returns the replies and the duration of a pipeline.
func (c *txnCluster) pipelineOnSlowStores(keys []string, commands [][]string) ([]string, time.Duration) {
	for _, key := range keys {
		c.expect("OK", "n1", "SET", key, strings.Repeat("\x00", largeStringBytes))
	}
	c.Pass(time.Second)
	for _, name := range three {
		c.life(name).store.applyTime.Store(int64(slowApply))
	}
	conn := c.dial("n1")
	defer conn.close()
	began := time.Now()
	replies := conn.pipeline(commands...)
	return replies, time.Since(began)
}

func TestPipelinedChangesOfALargeStringShareOneWrite(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		var commands [][]string
		var want []string
		for i := range 4 {
			at := strconv.Itoa(100 + i)
			commands = append(commands,
				[]string{"SETBIT", "k", at, "1"},
				[]string{"APPEND", "k", "x"},
				[]string{"SETRANGE", "k", at, "x"},
				[]string{"BITFIELD", "k", "INCRBY", "u8", "0", "1"})
			length := strconv.Itoa(largeStringBytes + i + 1)
			want = append(want, "0", length, length, array(strconv.Itoa(i+1)))
		}
		got, took := c.pipelineOnSlowStores([]string{"k"}, commands)
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if took >= 3*slowApply { // The coordinator stores a large value after another replica.
			t.Errorf("the pipeline took %v of simulated time, which is more than one write", took)
		}
	})
}

// The values need several batches, so tickets expire. The later commands would change nothing if they ran first.
func TestPipelineOnLargeStringsSurvivesExpiredTickets(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Partitions: 1}, func(t *testing.T, c *txnCluster) {
		keys := numberedKeys(10)
		var commands [][]string
		var want []string
		for _, step := range []struct{ bit, previous string }{{"1", "0"}, {"0", "1"}} {
			for _, key := range keys {
				commands = append(commands, []string{"SETBIT", key, "7", step.bit})
				want = append(want, step.previous)
			}
		}
		if got, _ := c.pipelineOnSlowStores(keys, commands); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
