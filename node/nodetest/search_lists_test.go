package nodetest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// readListScript returns a list that it does not declare, between two readings of the script's clock.
const readListScript = `
local before = redis.call('PTTL', 'timer')
local list = redis.call('LRANGE', ARGV[1], 0, -1)
return {before, list, redis.call('PTTL', 'timer')}`

// startLargeLists creates lists of several pages, moves them between journals, and soon deletes them. So an
// executor that resumes after a pause is likely to write to a tree that has been freed.
func (s *search) startLargeLists() workload {
	s.accept(s.Live()[0], "SET", "timer", "running", "EX", "3600")
	cs := s.newClients(nil, s.plan.pace)
	for id := range 2 {
		created := 0
		cs.repeat(id, func(dice *rand.Rand, _ string) {
			created++
			tag := oneOf(dice, s.hashTags[0], s.hashTags[1], "")
			l := largeList{search: s, clients: cs, dice: dice, key: fmt.Sprintf("%slarge%d-%d", tag, id, created), length: 6 + dice.IntN(20)}
			if l.create() {
				for range 1 + dice.IntN(4) {
					time.Sleep(within(dice, s.plan.pace))
					oneOf(dice, l.read, l.readInScript, l.pushAndPop)()
				}
			}
			l.delete()
		})
	}
	return workload{clients: cs, verify: func() {}}
}

// startCachedLists fills the stores with large lists that have a TTL, so that the sweeper must evict them.
// A list is evicted whole or not at all.
func (s *search) startCachedLists() workload {
	cs := s.newClients(nil, s.plan.pace)
	var lists []largeList
	cs.repeat(0, func(dice *rand.Rand, _ string) {
		tag := oneOf(dice, s.hashTags[0], s.hashTags[1], "")
		l := largeList{search: s, clients: cs, dice: dice, key: fmt.Sprint(tag, "cached", len(lists)), length: 100 + dice.IntN(100)}
		lists = append(lists, l)
		l.run(func(conn *redisConn) string {
			return conn.multi(pushes(l.key, 0, l.length), []string{"EXPIRE", l.key, "3600"})
		})
		earlier := oneOf(dice, lists...)
		if reply, ok := earlier.do("LRANGE", earlier.key, "0", "-1"); ok {
			earlier.expectUnlessAbsent(elements(reply))
		}
	})
	remains := func() {
		for _, l := range lists {
			s.checkListRemains(0, l.key, below(l.length))
		}
	}
	return workload{clients: cs, verifyRemains: remains, verify: func() {
		for _, l := range lists {
			l.expectUnlessAbsent(elements(s.mustAnswer("LRANGE", l.key, "0", "-1")))
		}
	}}
}

// largeList is a list that has one client. Between transactions, it holds the numbers below length.
type largeList struct {
	search  *search
	clients *clients
	dice    *rand.Rand
	key     string
	length  int
}

// run sends a transaction through a random node. It returns the reply, and whether that is a success.
func (l *largeList) run(send func(*redisConn) string) (reply string, ok bool) {
	through := l.clients.node(l.dice, "")
	if through == "" {
		return "", false
	}
	conn := l.search.dial(through)
	defer conn.close()
	reply = send(conn)
	l.search.expectOutcome("a command on "+l.key, reply)
	return reply, !failed(reply)
}

func (l *largeList) do(args ...string) (reply string, ok bool) {
	return l.run(func(conn *redisConn) string { return conn.pipeline(args)[0] })
}

func (l *largeList) create() bool {
	_, ok := l.do(pushes(l.key, 0, l.length)...)
	return ok
}

func (l *largeList) expect(found []string) {
	if want := numbers(0, l.length); !slices.Equal(found, elements(want)) {
		l.search.t.Errorf("%s holds %v, want %s", l.key, found, want)
	}
}

func (l *largeList) expectUnlessAbsent(found []string) {
	if len(found) > 0 {
		l.expect(found)
	}
}

func (l *largeList) read() {
	if reply, ok := l.do("LRANGE", l.key, "0", "-1"); ok {
		l.expect(elements(reply))
	}
}

func (l *largeList) readInScript() {
	reply, ok := l.do("EVAL", readListScript, "0", l.key)
	if !ok {
		return
	}
	parts := leaves(reply)
	last := len(parts) - 1
	if parts[0] != parts[last] {
		l.search.t.Errorf("one script saw the TTLs %s and %s", parts[0], parts[last])
	}
	l.expect(parts[1:last])
}

// pushAndPop adds pages and frees them again. Its counter often has another home than the list.
func (l *largeList) pushAndPop() {
	const extra = 12
	counter := oneOf(l.dice, l.search.hashTags[0], "") + "changes"
	l.run(func(conn *redisConn) string {
		return conn.multi(pushes(l.key, 0, extra), []string{"RPOP", l.key, fmt.Sprint(extra)}, []string{"INCR", counter})
	})
}

// delete tries for as long as a takeover needs.
func (l *largeList) delete() {
	for range 6 {
		if _, ok := l.do("DEL", l.key); ok {
			return
		}
		time.Sleep(500 * time.Millisecond)
	}
}
