package nodetest

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
)

// flushLoad pushes tokens to lists in database 1, moves them between the lists, and flushes that database.
// A flush must delete every token that was pushed before it, even one that is being moved, and no later one.
type flushLoad struct {
	*search
	lists []string

	mu      sync.Mutex // guards what follows
	now     int        // a logical clock
	pushes  []interval // by token
	flushes []interval
}

// interval is when a command began and ended. A command with an unknown outcome never ends.
type interval struct{ began, ended int }

func (s *search) startFlush() workload {
	l := &flushLoad{search: s, lists: []string{s.hashTags[0] + "a", s.hashTags[0] + "b", s.hashTags[1] + "c", "d"}}
	cs := s.newClients(nil, s.plan.pace)
	cs.repeat(0, l.push)
	cs.repeat(1, l.move)
	cs.repeat(2, l.move)
	cs.repeat(3, func(dice *rand.Rand, through string) {
		if dice.IntN(5) == 0 {
			l.timed(&l.flushes, through, "FLUSHDB")
		} else {
			l.audit(through)
		}
	})
	remains := func() {
		for _, list := range l.lists {
			s.checkListRemains(1, list, below(len(l.pushes)))
		}
	}
	return workload{clients: cs, verifyRemains: remains, verify: func() {
		if reply := l.audit(s.Live()[0]); failed(reply) {
			s.t.Errorf("the cluster is OK, but the lists cannot be read: %s", reply)
		}
	}}
}

func (l *flushLoad) tick() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.now++
	return l.now
}

// send runs commands in database 1, and returns the last reply.
func (l *flushLoad) send(through string, commands ...[]string) string {
	conn := l.dial(through)
	defer conn.close()
	replies := conn.pipeline(append([][]string{{"SELECT", "1"}}, commands...)...)
	reply := replies[len(replies)-1]
	l.expectOutcome(commands[0][0], reply)
	return reply
}

// timed runs a command, and adds its interval to a log that has no other writer.
func (l *flushLoad) timed(log *[]interval, through string, args ...string) {
	began := l.tick()
	l.mu.Lock()
	at := len(*log)
	*log = append(*log, interval{began: began, ended: math.MaxInt})
	l.mu.Unlock()
	if failed(l.send(through, args)) {
		return
	}
	ended := l.tick()
	l.mu.Lock()
	defer l.mu.Unlock()
	(*log)[at].ended = ended
}

func (l *flushLoad) push(dice *rand.Rand, through string) {
	l.mu.Lock()
	token := strconv.Itoa(len(l.pushes))
	l.mu.Unlock()
	l.timed(&l.pushes, through, "RPUSH", oneOf(dice, l.lists...), pad(token))
}

func (l *flushLoad) move(dice *rand.Rand, through string) {
	l.send(through, []string{"LMOVE", oneOf(dice, l.lists...), oneOf(dice, l.lists...), "LEFT", "RIGHT"})
}

// audit reads all lists in one transaction, checks the tokens, and returns the reply.
func (l *flushLoad) audit(through string) string {
	commands := [][]string{{"MULTI"}}
	for _, list := range l.lists {
		commands = append(commands, []string{"LRANGE", list, "0", "-1"})
	}
	began := l.tick()
	reply := l.send(through, append(commands, []string{"EXEC"})...)
	if failed(reply) {
		return reply
	}
	counts := map[string]int{}
	for _, token := range leaves(reply) {
		counts[token]++
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for token, push := range l.pushes {
		flushed := slices.ContainsFunc(l.flushes, func(f interval) bool { return push.ended < f.began && f.ended < began })
		mayBeFlushed := slices.ContainsFunc(l.flushes, func(f interval) bool { return push.began < f.ended })
		count := counts[fmt.Sprint(token)]
		switch {
		case count > 1:
			l.t.Errorf("token %d is in the lists %d times: %s", token, count, reply)
		case l.plan.skew > toleratedSkew: // flushes depend on the clocks
		case count == 1 && flushed:
			l.t.Errorf("token %d has survived a flush: %s", token, reply)
		case count == 0 && push.ended < began && !mayBeFlushed:
			l.t.Errorf("token %d is lost: %s", token, reply)
		}
	}
	return reply
}
