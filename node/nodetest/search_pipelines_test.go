package nodetest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"
)

// pipelineLoad sends short pipelines of plain commands. Each increments a shared counter, and then sets
// new keys to 1 with commands that must take effect in order.
type pipelineLoad struct {
	*search
	clients *clients
	counter string

	mu sync.Mutex // It guards the fields below.
	// counts has the replies to the increments, and writes the reply to the write of each key.
	counts []string
	writes map[string]string
}

func (s *search) startPipelines() workload {
	l := &pipelineLoad{search: s, clients: s.newClients(nil, 2*s.plan.pace), writes: map[string]string{}}
	l.counter = oneOf(s.operator.dice, "", "", s.hashTags[0]) + "pipelines"
	for id := range 2 {
		l.clients.repeat(id, l.send)
	}
	return workload{clients: l.clients, verify: l.verify, verifyRemains: l.verifyRemains}
}

func (l *pipelineLoad) send(dice *rand.Rand, through string) {
	var keys []string
	commands := [][]string{{"INCR", l.counter}}
	for _, name := range []string{"APPEND", "SET", "INCRBY", "SETNX"} {
		key := fmt.Sprint(l.counter, "/", dice.Uint64())
		keys = append(keys, key)
		commands = append(commands, []string{"GET", key}, []string{name, key, "1"})
	}
	var replies []string
	var sending sync.WaitGroup
	sending.Go(func() { replies = l.pipeline(through, commands...) })
	time.Sleep(within(dice, 20*(l.opts.Transit.Delay+l.opts.Transit.Jitter)))
	seen := l.observe(dice, keys)
	sending.Wait()

	l.mu.Lock()
	defer l.mu.Unlock()
	for i, reply := range replies {
		l.expectOutcome(fmt.Sprint(commands[i]), reply)
	}
	l.counts = append(l.counts, replies[0])
	for i, key := range keys {
		read := replies[1+2*i]
		write := replies[2+2*i]
		l.writes[key] = write
		if !failed(read) && read != "nil" || !failed(write) && write != "1" && write != "OK" {
			l.t.Errorf("%q got %q", commands, replies)
		}
		if !failed(write) && seen[i] == "nil" && slices.Contains(seen[i:], "1") {
			l.t.Errorf("%q got %q, and another client saw %q", commands, replies, seen)
		}
	}
}

// observe reads keys atomically, or one by one from the last.
func (l *pipelineLoad) observe(dice *rand.Rand, keys []string) []string {
	seen := make([]string, len(keys))
	switch through := l.clients.node(dice, ""); {
	case through == "":
	case dice.IntN(2) == 0:
		layer := l.process(through).layer
		before := layer.Stats().PerKey
		if reply := l.do(through, append([]string{"MGET"}, keys...)...); !failed(reply) && layer.Stats().PerKey == before {
			seen = elements(reply)
		}
	default:
		for i, key := range slices.Backward(keys) {
			seen[i] = l.do(through, "GET", key)
		}
	}
	return seen
}

func (l *pipelineLoad) verify() {
	for key, reply := range l.writes {
		got := l.mustAnswer("GET", key)
		if explained := got == "1" && !l.refused(reply) || got == "nil" && failed(reply); !explained {
			l.t.Errorf("%s is %s after the reply %s", key, got, reply)
		}
	}
	possible := slices.DeleteFunc(slices.Clone(l.counts), l.refused)
	certain := slices.DeleteFunc(slices.Sorted(slices.Values(l.counts)), failed)
	total, _ := strconv.Atoi(l.mustAnswer("GET", l.counter)) // A missing counter is 0.
	if total < len(certain) || total > len(possible) || len(slices.Compact(certain)) != len(certain) {
		l.t.Errorf("%s is %d after the replies %q", l.counter, total, l.counts)
	}
}

func (l *pipelineLoad) verifyRemains() {
	for key, reply := range l.writes {
		if got := l.mustAnswer("GET", key); got != "nil" && (got != "1" || l.refused(reply)) {
			l.t.Errorf("%s is %s after the reply %s", key, got, reply)
		}
	}
}
