package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/txn"
)

// These tests are about commands without keys among the writes of a pipeline.

// commandsOf parses commands that are separated by semicolons, with a number in place of each #.
func commandsOf(lines string, number int) (commands [][]string) {
	for line := range strings.SplitSeq(strings.ReplaceAll(lines, "#", fmt.Sprint(number)), ";") {
		commands = append(commands, strings.Fields(line))
	}
	return commands
}

// repeated returns commandsOf for each number from 1 to count.
func repeated(lines string, count int) (commands [][]string) {
	for i := range count {
		commands = append(commands, commandsOf(lines, i+1)...)
	}
	return commands
}

func TestCommandsWithoutKeysDoNotDivideASequence(t *testing.T) {
	t.Parallel()
	const count = 20
	for _, test := range []struct {
		lines, replies string
		messages       bool
	}{
		{"INCR k#;PUBLISH room #", "1;3", true},
		{"INCR k#;PUBLISH empty x;PUBLISH room #;SPUBLISH room x", "1;0;3;0", true},
		{"MULTI;INCR k#;PUBLISH room #;INCR k#;EXEC;PUBLISH empty x", "OK;QUEUED;QUEUED;QUEUED;[1 3 2];0", true},
		{"EVAL return(redis.call('incr',KEYS[1])) 1 k#;PUBLISH room #", "1;3", true},
		{"INCR k#;PING;ECHO e;WAIT 1 0", "1;PONG;e;1", false},
		{"INCR k#;SELECT 1;INCR k#;INCR k#;SELECT 0", "1;OK;1;2;OK", false},
	} {
		txnRounds(t, test.lines, Options{}, func(t *testing.T, c *txnCluster) {
			_, others := c.someExecutor()
			feeds := c.listenAtAll(three)
			before := c.total(func(s txn.Stats) int64 { return s.Requests })
			commits := c.total(func(s txn.Stats) int64 { return s.Commits })
			got := c.pipeline(others[0], repeated(test.lines, count)...)
			if want := slices.Repeat(strings.Split(test.replies, ";"), count); !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
			ran := c.total(func(s txn.Stats) int64 { return s.Requests }) - before
			commits = c.total(func(s txn.Stats) int64 { return s.Commits }) - commits
			if ran < count || commits > 2 {
				t.Errorf("executors ran %d transactions in %d commits", ran, commits)
			}
			var want []string
			if test.messages {
				want = oneTo(count)
			}
			for _, f := range feeds {
				f.expect(time.Second, want...)
			}
		})
	}
}

func TestPipelinedMessageFollowsItsWrite(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		const count = 8
		executor, others := c.someExecutor()
		c.net.Transit(others[0], executor, Transit{Delay: farDelay})
		subscriber := c.dial(others[1])
		defer subscriber.close()
		subscriber.pipeline([]string{"SUBSCRIBE", "room"})
		var writing sync.WaitGroup
		defer writing.Wait()
		writing.Go(func() { c.pipeline(others[0], repeated("SET k# new;PUBLISH room k#", count)...) })
		for range count {
			message, err := subscriber.read()
			must(t, err)
			c.expect("new", others[1], "GET", elements(message)[2])
		}
	})
}

func TestPipelinedMessagesKeepTheirPlaceAmongEventsAndThoseOfScripts(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		c.expect("OK", "n1", "CONFIG", "SET", "notify-keyspace-events", "KA")
		f := c.listen("n2", "*")
		commands := slices.Concat(commandsOf("SET k v;PUBLISH room a", 0), inScriptOnTwoKeys("log", "b"), commandsOf("PUBLISH nobody c;DEL k", 0))
		c.listen("n1", "room")
		if got, want := c.pipeline("n3", slices.Repeat(commands, 8)...), slices.Repeat([]string{"OK", "2", "1", "1", "1"}, 8); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		f.expect(time.Second, slices.Repeat([]string{"set", "a", "append", "b", "c", "del"}, 8)...)
	})
}

// The executor's reply is lost, after its messages have reached a subscriber. Its successor knows the result only if the
// sequence has written something.
func TestPipelinedMessagesArriveOnceIfTheExecutorFails(t *testing.T) {
	t.Parallel()
	const count = 8
	for name, command := range map[string]string{"with writes": "INCR k#", "without writes": "DEL missing#;EXPIRE missing# 1"} {
		txnRounds(t, name, Options{}, func(_ *testing.T, c *txnCluster) {
			executor, others := c.someExecutor()
			feeds := c.listenAtAll(others)
			c.expect("0", others[0], "EVAL", "return 0", "2", "a", "b")
			c.trap.arm(txn.StepReply, 0, func(string) {
				c.net.Transit(executor, others[0], Transit{Delay: time.Second})
				c.running.Go(func() {
					time.Sleep(farDelay)
					c.Kill(executor)
				})
			})
			c.pipeline(others[0], repeated(command+";PUBLISH room #", count)...)
			for _, f := range feeds {
				f.expect(5*time.Second, oneTo(count)...)
			}
		})
	}
}
