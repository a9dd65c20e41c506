package nodetest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/txn"
	"github.com/thunderdb/thunderdb/txn/format"
)

// runLengths are those of a short run of pipelined commands, and of a long one.
var runLengths = []int{2, 32}

// farDelay is the delay of the link from n1 to n3 after farAndNear.
const farDelay = 50 * time.Millisecond

// keysOwnedBy returns keys whose first replica is a node.
func (c *txnCluster) keysOwnedBy(name, prefix string, count int) (keys []string) {
	for i := 0; len(keys) < count; i++ {
		if i > 1000*count {
			c.t.Fatalf("%s is the first replica of no key", name)
		}
		if key := fmt.Sprint(prefix, i); c.process(name).Substrate.Replicas([]byte(key))[0] == name {
			keys = append(keys, key)
		}
	}
	return keys
}

// farAndNear slows the link from n1 to n3. It returns keys of which n1 reaches the first later than the others.
func (c *txnCluster) farAndNear(prefix string, count int) []string {
	c.net.Transit("n1", "n3", Transit{Delay: farDelay})
	return append(c.keysOwnedBy("n3", prefix, 1), c.keysOwnedBy("n2", prefix, count-1)...)
}

// expectEach fails the test unless all commands of a pipeline get one reply.
func (c *txnCluster) expectEach(want, through string, commands [][]string) {
	c.t.Helper()
	for i, reply := range c.pipeline(through, commands...) {
		if reply != want {
			c.t.Errorf("command %d of %d, %.20q, through %s: got %.200q, want %.20q", i+1, len(commands), commands[i], through, reply, want)
			return
		}
	}
}

// expectWritesInOrder pipelines a write of each key. As soon as another client sees the last, it must see the first.
func (c *txnCluster) expectWritesInOrder(writer, reader string, keys []string, kind flagWrite) {
	c.t.Helper()
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() { c.expectEach(kind.reply, writer, onEach(keys, kind.command...)) })
	reads := onEach(keys, kind.read...)
	for began := time.Now(); c.do(reader, reads[len(keys)-1]...) != kind.after; c.Pass(time.Millisecond) {
		if time.Since(began) > 2*c.opts.Timeout {
			c.t.Fatalf("the last of %d writes %.20q has not taken effect", len(keys), kind.command)
		}
	}
	if got := c.do(reader, reads[0]...); got != kind.after {
		c.t.Errorf("after the last of %d writes %.20q, the key of the first is %s", len(keys), kind.command, got)
	}
}

func TestPipelinedDataIsVisibleBeforeItsFlag(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{1, 3} {
		txnRounds(t, fmt.Sprint(replicas, " replicas "), Options{Replicas: replicas}, func(_ *testing.T, c *txnCluster) {
			for i, kind := range []flagWrite{setFlag, expiringFlag, incrFlag, hashFlag, deleteFlag} {
				for _, length := range runLengths {
					keys := c.farAndNear(fmt.Sprint(i, "/", length, "/"), length)
					if kind.before != "nil" {
						c.setEach("n2", msetAll(keys, kind.before)[1:]...)
					}
					c.expectWritesInOrder("n1", "n2", keys, kind)
				}
			}
		})
	}
}

// The near keys are read before the write, and the far one after it. With one replica, an MSET leaves no claims behind.
func TestPipelinedReadsSeeNoOlderStateAfterANewerOne(t *testing.T) {
	t.Parallel()
	for name, write := range map[string]func(c *txnCluster, keys []string){
		"MSET": func(c *txnCluster, keys []string) { c.expect("OK", "n2", msetAll(keys, "2")...) },
		"SETs": func(c *txnCluster, keys []string) {
			c.expect("OK", "n2", "SET", keys[len(keys)-1], "2")
			c.expect("OK", "n2", "SET", keys[0], "2")
		},
	} {
		txnRounds(t, name, Options{Replicas: 1}, func(t *testing.T, c *txnCluster) {
			tag := c.tagRunBy("n2") // Its MSETs avoid the slow link.
			for _, length := range runLengths {
				keys := c.farAndNear(fmt.Sprint(tag, length, "/"), length)
				c.expect("OK", "n2", msetAll(keys, "1")...)
				c.expectEach("1", "n1", onEach(keys, "GET"))
				var got []string
				var reading sync.WaitGroup
				reading.Go(func() { got = c.pipeline("n1", onEach(keys, "GET")...) })
				c.Pass(farDelay / 10)
				write(c, keys)
				reading.Wait()
				if got[0] != "2" || got[length-1] != "2" {
					t.Errorf("%d GETs return %q, want the new value first and last", length, got)
				}
			}
		})
	}
}

func TestPipelinedReadsOfLargeCollections(t *testing.T) {
	t.Parallel()
	for _, length := range runLengths {
		txnRounds(t, fmt.Sprint(length, " reads "), Options{retain: brief}, func(_ *testing.T, c *txnCluster) {
			keys := numberedKeys(length)
			for _, key := range keys {
				c.expect("20", "n1", pushes(key, 0, 20)...)
			}
			c.expectEach("20", "n2", onEach(keys, "LLEN"))
			c.awaitNoClaims()
			c.expectEach("19", "n3", onEach(keys, "LINDEX", "-1"))
		})
	}
}

// tagRunBy returns a hash tag whose journal has its head on a node.
func (c *txnCluster) tagRunBy(name string) string {
	for i := range 1000 {
		if tag := fmt.Sprintf("{t%d}", i); c.majorityOf(format.HeadKey(c.home(tag)))[0] == name {
			return tag
		}
	}
	c.t.Fatalf("no journal has its head on %s", name)
	return ""
}

// commandCounts returns how many calls of a command a node has counted, and how many of them as failed or rejected.
func (c *txnCluster) commandCounts(through, command string) (calls, errors int) {
	_, rest, _ := strings.Cut(c.do(through, "INFO", "commandstats"), "cmdstat_"+strings.ToLower(command)+":")
	line, _, _ := strings.Cut(rest, "\r\n")
	for field := range strings.SplitSeq(line, ",") {
		name, text, _ := strings.Cut(field, "=")
		count, _ := strconv.Atoi(text)
		switch name {
		case "calls":
			calls = count
		case "failed_calls", "rejected_calls":
			errors += count
		}
	}
	return calls, errors
}

func TestFailingCommandDoesNotAffectItsNeighbors(t *testing.T) {
	t.Parallel()
	const unparsed = "value too large" // Such a request is skipped before it is known as a command.
	appendFlag := createsString("1", "APPEND", "1")
	for name, test := range map[string]struct {
		kind         flagWrite
		failing      []string
		error, event string
	}{
		"not a number":      {incrFlag, []string{"INCR", "text"}, "-ERR value is not an integer", "incrby"},
		"wrong type":        {hashFlag, []string{"HSET", "text", "f", "1"}, "-WRONGTYPE", "hset"},
		unparsed:            {setFlag, []string{"SET", "text", strings.Repeat("v", 1<<20+1)}, "-ERR", "set"},
		"result too large":  {createsString("1", "SETRANGE", "0", "1"), []string{"SETRANGE", "text", "400000000", "1"}, "-ERR", "setrange"},
		"operand too large": {appendFlag, []string{"APPEND", "text", strings.Repeat("v", 1<<20)}, "-ERR", "append"},
	} {
		for _, length := range runLengths {
			txnRounds(t, fmt.Sprint(name, ", ", length, " neighbors "), Options{}, func(t *testing.T, c *txnCluster) {
				c.expect("OK", "n1", "SET", "text", "word")
				feed := c.subscribe("n1", "EA", allEvents)
				keys := numberedKeys(length)
				at := length / 2
				got := c.pipeline("n2", slices.Insert(onEach(keys, test.kind.command...), at, test.failing)...)
				if !strings.HasPrefix(got[at], test.error) {
					t.Errorf("the failing command returns %.200q, want %s", got[at], test.error)
				}
				got = slices.Delete(got, at, at+1)
				if !slices.Equal(got, slices.Repeat([]string{test.kind.reply}, length)) {
					t.Errorf("its neighbors return %.200q", got)
				}
				c.expectEach(test.kind.after, "n3", onEach(keys, test.kind.read...))
				c.expect("word", "n3", "GET", "text")

				var events []string
				for _, key := range keys {
					events = append(events, test.event+" "+key)
				}
				feed.expectOnce(time.Second, events)
				wantErrors := 1
				if name == unparsed {
					wantErrors = 0
				}
				if calls, errors := c.commandCounts("n2", test.failing[0]); calls != length+wantErrors || errors != wantErrors {
					t.Errorf("commandstats has %d calls and %d errors, want %d and %d", calls, errors, length+wantErrors, wantErrors)
				}
			})
		}
	}
}

func TestEachPipelinedCommandHasItsOwnReply(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		keys := numberedKeys(32)
		var increments [][]string
		for i, amount := range oneTo(len(keys)) {
			increments = append(increments, []string{"INCRBY", keys[i], amount})
		}
		expect := func(want []string, commands [][]string) {
			if got := c.pipeline("n1", commands...); !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", commands[0][0], got, want)
			}
		}
		expect(oneTo(32), increments)
		expect(oneTo(32), onEach(keys, "GET"))
		expect(oneTo(8), onEach(keys[:8], "GETDEL"))
		expect(slices.Concat(slices.Repeat([]string{"0"}, 8), slices.Repeat([]string{"1"}, 24), []string{"0"}), onEach(append(keys, keys[31]), "DEL"))
	})
}

// killAllJournals leaves a cluster of one replica without journal 0, and without the registry that names the others.
// It returns the nodes that it has killed.
func (c *txnCluster) killAllJournals() []string {
	victims := slices.Compact(append(c.majorityOf(format.HeadKey(0)), c.majorityOf(format.RegistryKey)...))
	for _, victim := range victims {
		c.Kill(victim)
	}
	c.Pass(10 * time.Millisecond) // Their connections are reset.
	return victims
}

func TestPipelinesKeepTheirOrderWithoutAJournal(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Replicas: 1, Nodes: five}, func(t *testing.T, c *txnCluster) {
		c.expect("OK", "n1", "MSET", "a", "1", "b", "2")
		c.killAllJournals()
		live := c.Live()
		c.net.Transit(live[0], live[2], Transit{Delay: farDelay})
		for _, phase := range []string{"before gossip/", "after gossip/"} {
			keys := append(c.keysOwnedBy(live[2], phase, 1), c.keysOwnedBy(live[1], phase, 31)...)
			began := time.Now()
			c.expectWritesInOrder(live[0], live[1], keys, setFlag)
			c.expectEach("1", live[0], onEach(keys, "GET"))
			if took := time.Since(began); took > 2*time.Second {
				t.Errorf("%s the pipelines took %v", phase, took)
			}
			c.Pass(gossipNotices)
		}
	})
}

func TestPipelineThatMayHaveCommittedDoesNotRunAgain(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Replicas: 1}, func(t *testing.T, c *txnCluster) {
		victims := c.majorityOf(format.HeadKey(0))
		through := namesExcept(three, victims)[0]
		keys := c.survivingKeys("k", 32, victims)
		c.trap.arm(txn.StepReply, 0, c.Pause)
		got := c.pipeline(through, onEach(keys, "INCR")...)
		if !hasCode(got[0], "UNCERTAIN") {
			t.Errorf("the pipeline returns %q", slices.Compact(got))
		}
		c.Resume(victims[0])
		c.Pass(gossipNotices)
		c.expectEach("1", through, onEach(keys, "GET"))
	})
}

func TestPipelineDoesNotWaitForItsTimeoutAfterItsJournalHasFailed(t *testing.T) {
	t.Parallel()
	for name, send := range map[string]func(conn *redisConn, commands [][]string) string{
		"plain": func(conn *redisConn, commands [][]string) string { return conn.pipeline(commands...)[0] },
		"MULTI": func(conn *redisConn, commands [][]string) string { return conn.multi(commands...) },
	} {
		txnRounds(t, name, Options{Replicas: 1, Timeout: skew.Timeout}, func(t *testing.T, c *txnCluster) {
			victims := c.majorityOf(format.HeadKey(0))
			conn := c.dial(namesExcept(three, victims)[0])
			defer conn.close()
			c.trap.arm(txn.StepReply, 0, c.Pause)
			began := time.Now()
			result := c.start(func() string { return send(conn, onEach(c.survivingKeys("k", 32, victims), "SET", "v")) })
			c.Kill(c.awaitVictim())
			reply := <-result
			if took := time.Since(began); took > gossipNotices || !hasCode(reply, "UNCERTAIN") || strings.Contains(reply, "nothing was") {
				t.Errorf("after %v, the pipeline returns %s", took, reply)
			}
		})
	}
}

// A client repeats a pipeline after its executor has failed. Only the journal could release the claims on its keys.
func TestPipelinedSETsReplaceTheClaimsOfAJournalThatIsDown(t *testing.T) {
	t.Parallel()
	for _, length := range runLengths {
		for at := range 2 { // Each node is the only replica of some keys.
			txnRounds(t, fmt.Sprint(length, " through node ", at, " "), Options{Replicas: 1}, func(_ *testing.T, c *txnCluster) {
				victims := c.majorityOf(format.HeadKey(0))
				through := namesExcept(three, victims)[at]
				keys := c.survivingKeys("k", length, victims)
				c.trap.arm(txn.StepCommit, 0, c.Kill)
				c.do(through, msetAll(keys, "old")...)
				c.awaitVictim()
				c.Pass(gossipNotices)
				c.expectEach("OK", through, onEach(keys, "SET", "new"))
				c.Start(victims[0])
				c.AwaitSettled()
				c.expectEach("new", through, onEach(keys, "GET"))
			})
		}
	}
}

func TestUnavailableKeyDoesNotAffectItsNeighbors(t *testing.T) {
	t.Parallel()
	for _, victim := range three {
		txnRounds(t, victim+" ", Options{Replicas: 1}, func(t *testing.T, c *txnCluster) {
			const at = 16
			victims := []string{victim}
			keys := slices.Insert(c.survivingKeys("k", 2*at, victims), at, c.lostKey(victims))
			c.Kill(victim)
			c.Pass(gossipNotices)
			for _, step := range []struct {
				commands [][]string
				want     string
			}{{onEach(keys, "SET", "1"), "OK"}, {onEach(keys, "INCR"), "2"}, {onEach(keys, "GET"), "2"}} {
				began := time.Now()
				got := c.pipeline(c.Live()[0], step.commands...)
				want := slices.Insert(slices.Repeat([]string{step.want}, 2*at), at, got[at])
				if took := time.Since(began); !notExecuted(got[at]) || !slices.Equal(got, want) || took > time.Second {
					t.Errorf("%s returns %q after %v", step.commands[0][0], got, took)
				}
			}
		})
	}
}

func TestPipelinesKeepTheirOrderWithoutSpaceForATransaction(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		const length, valueSize = 16, 200 // The node reads them all at once.
		value := strings.Repeat("v", valueSize)
		c.someExecutor()
		c.leaveFree(length * valueSize * 2)
		keys := c.farAndNear("k", length)
		if reply := c.do("n2", msetAll(keys, value)...); !hasCode(reply, "OOM") {
			t.Fatalf("a transaction returns %s, want OOM", reply)
		}
		kind := createsString("OK", "SET", value)
		kind.after = value
		c.expectWritesInOrder("n1", "n2", keys, kind)
	})
}

func TestPipelinesFreeSpaceInAFullStore(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", fullStores, func(_ *testing.T, c *txnCluster) {
		value := strings.Repeat("v", 4000)
		keys := numberedKeys(2000)
		c.untilFull(func(n int) []string { return []string{"SET", keys[n], value} })
		c.expectEach("OK", "n1", onEach(keys[:32], "SET", "short"))
		c.expectEach("1", "n2", onEach(keys[32:64], "DEL"))
		c.expectEach("OK", "n3", onEach(keys[32:64], "SET", value))
	})
}

func TestBusyExecutorDoesNotMakeABulkLoadRunInTurn(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		const commands, sample = 1500, 50
		_, others := c.someExecutor()
		through := others[0]
		busy := c.newClients(nil, time.Microsecond)
		defer busy.stop()
		for id := range 32 {
			busy.repeat(id, func(*rand.Rand, string) {
				c.accept(through, "MSET", fmt.Sprint("a", id), "1", fmt.Sprint("b", id), "1")
			})
		}
		long, cancel := context.WithCancel(t.Context())
		defer cancel()
		for id := range 16 { // These stay in progress, so the executor is never idle between two batches.
			request := txn.Request{Program: "gated", Args: [][]byte{fmt.Append(nil, "long", id)}}
			c.running.Go(func() { _, _ = c.process(through).layer.Do(long, request) })
		}
		c.Pass(50 * time.Millisecond)
		if c.process(through).layer.Spare(t.Context(), 0) {
			t.Fatal("the executor is not busy")
		}

		began := time.Now()
		for _, key := range oneTo(sample) {
			c.expect("OK", through, "SET", key, "v")
		}
		inTurn := time.Since(began) * commands / sample
		mixed, _ := mixedCommands("mixed", commands/3)
		for name, load := range map[string][][]string{"SET": onEach(numberedKeys(commands), "SET", "v"), "mixed": mixed} {
			began = time.Now()
			replies := c.pipeline(through, load...)
			if took := time.Since(began); slices.ContainsFunc(replies, failed) || took > inTurn/3 {
				t.Errorf("the %s load took %v, and would take %v in turn: %.40q", name, took, inTurn, slices.Compact(replies))
			}
		}
	})
}
