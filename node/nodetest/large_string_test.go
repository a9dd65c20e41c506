package nodetest

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

const largeStringBytes = 1_000_000

// pipelineOnLargeStrings sets keys to large strings of zeros, and runs a pipeline over slow links.
// It returns the replies, and the bytes that the nodes have sent.
func (c *txnCluster) pipelineOnLargeStrings(keys []string, commands [][]string) ([]string, int) {
	for _, key := range keys {
		c.expect("OK", "n1", "SET", key, strings.Repeat("\x00", largeStringBytes))
	}
	c.Pass(time.Second)
	for _, name := range three {
		c.Network().LimitUplink(name, 15*largeStringBytes)
	}
	conn := c.dial("n1")
	defer conn.close()
	before := c.Network().Sent()
	replies := conn.pipeline(commands...)
	return replies, c.Network().Sent() - before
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
		got, sent := c.pipelineOnLargeStrings([]string{"k"}, commands)
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if sent >= 3*largeStringBytes {
			t.Errorf("the nodes sent %d bytes, more than one write to two replicas", sent)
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
		if got, _ := c.pipelineOnLargeStrings(keys, commands); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
