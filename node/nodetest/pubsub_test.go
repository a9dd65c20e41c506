package nodetest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/txn"
)

// These transactions append a word to a key, and publish it. So the key's value has the order of their commits.
const (
	announce       = "redis.call('append', KEYS[1], ARGV[1] .. ',') redis.call('publish', 'room', ARGV[1]) return 1"
	announceSlowly = "for i = 1, 60000 do end " + announce
)

// announcer returns the commands of one such transaction.
type announcer func(key, word string) [][]string

func inQuickScript(key, word string) [][]string {
	return [][]string{{"EVAL", announce, "1", key, word}}
}

func inLongScript(key, word string) [][]string {
	return [][]string{{"EVAL", announceSlowly, "1", key, word}}
}

func inScriptOnTwoKeys(key, word string) [][]string {
	return [][]string{{"EVAL", announce, "2", key, key + "2", word}}
}

func inMultiWithPublish(key, word string) [][]string {
	return [][]string{{"MULTI"}, {"APPEND", key, word + ","}, {"PUBLISH", "room", word}, {"EXEC"}}
}

// listen collects the messages on all channels that match a pattern at a node.
func (c *txnCluster) listen(name, pattern string) *eventFeed {
	f := &eventFeed{c: c}
	conn := c.dial(name)
	c.t.Cleanup(conn.close)
	if failed(conn.pipeline([]string{"PSUBSCRIBE", pattern})[0]) {
		return f
	}
	go func() {
		for message, err := conn.read(); err == nil; message, err = conn.read() {
			f.mu.Lock()
			f.events = append(f.events, elements(message)[3])
			f.mu.Unlock()
		}
	}()
	return f
}

func (c *txnCluster) listenAtAll(names []string) (feeds []*eventFeed) {
	for _, name := range names {
		feeds = append(feeds, c.listen(name, "room"))
	}
	return feeds
}

// committedWords returns the words of a key in the order of their commits.
func (c *txnCluster) committedWords(key string) []string {
	return strings.Split(strings.TrimSuffix(c.do(c.Live()[0], "GET", key), ","), ",")
}

// announceThrough runs a transaction for each word in one pipeline, and expects all to succeed.
func (c *txnCluster) announceThrough(name string, route announcer, key string, words ...string) {
	var commands [][]string
	for _, word := range words {
		commands = append(commands, route(key, word)...)
	}
	if replies := c.pipeline(name, commands...); slices.ContainsFunc(replies, failed) {
		c.t.Errorf("announcing %.20q through %s: got the replies %q, want no error", words, name, replies)
	}
}

func TestMessagesArriveInCommitOrder(t *testing.T) {
	t.Parallel()
	all := []announcer{inQuickScript, inLongScript, inScriptOnTwoKeys, inMultiWithPublish}
	for name, tt := range map[string]struct {
		routes    []announcer
		replicas  int
		pipelined int
		longEvery int64
		claimed   bool
	}{
		"quick scripts":            {routes: all[:1]},
		"long and quick scripts":   {routes: all[:2]},
		"scripts with one replica": {routes: all[:2], replicas: 1},
		"scripts on two keys":      {routes: all[2:3]},
		"MULTI":                    {routes: all[3:]},
		"MULTI with one replica":   {routes: all[2:], replicas: 1},
		"pipelines":                {routes: all[2:], pipelined: 6},
		"background runs":          {routes: all[2:], longEvery: 2},
		"all on a claimed key":     {routes: all, claimed: true},
	} {
		opts := Options{Nodes: five, Replicas: tt.replicas, Transit: &Transit{Delay: 200 * time.Microsecond, Jitter: 2 * time.Millisecond}}
		txnRounds(t, name, opts, func(_ *testing.T, c *txnCluster) {
			feeds := c.listenAtAll(five)
			c.longEvery.Store(tt.longEvery)
			if tt.claimed {
				c.announceThrough("n1", inMultiWithPublish, "log", "first")
			}
			var clients sync.WaitGroup
			for id := range 8 {
				clients.Go(func() {
					for round := range 5 {
						words := make([]string, max(1, tt.pipelined))
						for i := range words {
							words[i] = fmt.Sprintf("%d-%d-%d", id, round, i)
						}
						c.announceThrough(five[id%5], tt.routes[id%len(tt.routes)], "log", words...)
					}
				})
			}
			clients.Wait()
			want := c.committedWords("log")
			for _, f := range feeds {
				f.expect(time.Second, want...)
			}
		})
	}
}

func TestMessagesArriveInTheOrderOfTheirConnection(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: five}, func(_ *testing.T, c *txnCluster) {
		f := c.listen("n5", "room")
		for _, sender := range []string{"n2", "n3", "n4"} { // Only the client's node reaches the subscriber quickly.
			c.Network().Transit(sender, "n5", Transit{Delay: 20 * time.Millisecond})
		}
		var commands [][]string
		var want []string
		for i, route := range slices.Repeat([]announcer{inQuickScript, inLongScript, inScriptOnTwoKeys, inMultiWithPublish}, 3) {
			commands = append(commands, route(fmt.Sprintf("{%d}", i), strconv.Itoa(i))...)
			commands = append(commands, []string{"PUBLISH", "room", "plain"})
			want = append(want, strconv.Itoa(i), "plain")
		}
		c.pipeline("n1", commands...)
		f.expect(time.Second, want...)
	})
}

func TestMessagesArriveBetweenTheEventsOfTheirPipeline(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		c.expect("OK", "n1", "CONFIG", "SET", "notify-keyspace-events", "KA")
		f := c.listen("n2", "*")
		commands := append([][]string{{"SET", "k", "v"}}, inScriptOnTwoKeys("log", "word")...)
		c.pipeline("n3", slices.Repeat(commands, 8)...)
		f.expect(time.Second, slices.Repeat([]string{"set", "append", "word"}, 8)...)
	})
}

func TestPublishInMultiCountsItsReceivers(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		feeds := c.listenAtAll(three)
		for _, name := range three {
			conn := c.dial(name)
			got := conn.multi([]string{"PUBLISH", "empty", "a"}, inQuickScript("log", "b")[0], []string{"PING"}, []string{"PUBLISH", "room", "c"})
			conn.close()
			if want := "[0 1 PONG 3]"; got != want {
				t.Errorf("EXEC through %s = %s, want %s", name, got, want)
			}
			feeds[0].expect(time.Second, "b", "c")
		}
	})
}

func TestTransactionThatDoesNotCommitPublishesNothing(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		f := c.listen("n1", "room")
		conn := c.dial("n2")
		defer conn.close()
		conn.pipeline([]string{"WATCH", "log"})
		c.expect("OK", "n3", "SET", "log", "")
		if got := conn.pipeline(inMultiWithPublish("log", "word")...)[3]; got != "nil" {
			t.Errorf("EXEC after a change of the watched key = %s, want nil", got)
		}
		f.expect(5 * time.Second)
	})
}

// senderOf returns the node that commits a route's transactions on the key "log", and leaves that key empty.
func (c *txnCluster) senderOf(atExecutor bool) string {
	defer c.expect("OK", "n1", "SET", "log", "")
	if !atExecutor {
		return c.coordinatorOf("log", "n1")
	}
	executor, _ := c.someExecutor()
	return executor
}

func TestMessagesArriveOnceIfTheirSenderFails(t *testing.T) {
	t.Parallel()
	faults := map[string]func(c *txnCluster, sender string){
		"kill":  func(c *txnCluster, sender string) { c.Kill(sender) },
		"stop":  func(c *txnCluster, sender string) { c.Stop(sender) },
		"pause": func(c *txnCluster, sender string) { c.Pause(sender) },
		"cut":   func(c *txnCluster, sender string) { c.Network().Cut(sender, c.others(sender)[0], Stall) },
	}
	for role, route := range map[string]announcer{"coordinator": inQuickScript, "executor": inMultiWithPublish} {
		for name, fault := range faults {
			txnRounds(t, name+" the "+role, Options{}, func(_ *testing.T, c *txnCluster) {
				sender := c.senderOf(role == "executor")
				others := c.others(sender)
				feeds := c.listenAtAll(others)
				// The fault then finds messages that have reached only one subscriber.
				c.Network().Transit(sender, others[0], Transit{Delay: 10 * time.Millisecond})
				var clients sync.WaitGroup
				for id := range 4 {
					clients.Go(func() {
						for round := range 6 {
							c.announceThrough(others[1], route, "log", fmt.Sprint(id, "-", round))
						}
					})
				}
				c.Pass(50 * time.Millisecond)
				fault(c, sender)
				clients.Wait()
				c.Resume(sender)
				c.Heal()
				c.Pass(10 * time.Second)
				for _, f := range feeds {
					f.expectOnce(0, c.committedWords("log"))
				}
			})
		}
	}
}

func TestReplayedTransactionPublishesOnce(t *testing.T) {
	t.Parallel()
	for _, step := range []txn.Step{txn.StepCommit, txn.StepReply} {
		txnRounds(t, string(step), Options{}, func(_ *testing.T, c *txnCluster) {
			executor, others := c.someExecutor()
			feeds := c.listenAtAll(others)
			c.trap.arm(step, 0, c.Pause)
			c.announceThrough(others[0], inMultiWithPublish, "log", "word")
			c.awaitVictim()
			c.Resume(executor)
			for _, f := range feeds {
				f.expect(5*time.Second, "word")
			}
		})
	}
}

func TestSilentNodeDelaysOnlyTheRepliesOfPublishers(t *testing.T) {
	t.Parallel()
	for role, route := range map[string]announcer{"coordinator": inQuickScript, "executor": inMultiWithPublish} {
		txnRounds(t, role, Options{Detect: time.Minute}, func(t *testing.T, c *txnCluster) {
			sender := c.senderOf(role == "executor")
			others := slices.DeleteFunc(c.process(sender).Substrate.Replicas([]byte("log")), func(name string) bool { return name == sender })
			through := others[0]
			silent := others[1]
			f := c.listen(through, "room")
			c.Pause(silent)

			word := strings.Repeat("w", 10_000)
			var clients sync.WaitGroup
			var began time.Time // simulated
			for range 3 {
				began = time.Now()
				clients.Go(func() { c.announceThrough(through, route, "log", word) })
				f.expect(300*time.Millisecond, word)
			}
			if used := c.process(sender).layer.Memory().Stats().Used; used < 3*len(word) {
				t.Errorf("the sender has charged %d bytes, want at least the %d that are queued", used, 3*len(word))
			}
			clients.Wait()
			if took := time.Since(began); took > 2200*time.Millisecond {
				t.Errorf("the last reply took %v, want about 2 s", took)
			}
			f.expect(time.Second)
			c.awaitFreeMemory()
			c.Resume(silent)
		})
	}
}
