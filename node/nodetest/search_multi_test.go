package nodetest

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// wholeDatabaseLoad runs MULTIs with listings and flushes in database 2. That has a counter, which they increment
// under WATCH, and one token, which other transactions move between keys. A MULTI that flushes writes both again. So
// each count is reached once, and nobody finds the database without the counter, or with other than one token.
type wholeDatabaseLoad struct {
	*search
	places []string // the keys that can hold the token

	mu      sync.Mutex // guards what follows
	reached map[int]bool
	highest int
}

const wholeDatabaseCounter = "counter"

func (s *search) startWholeDatabases() workload {
	l := &wholeDatabaseLoad{search: s, reached: map[int]bool{}}
	l.places = []string{s.hashTags[0] + "a", s.hashTags[0] + "b", s.hashTags[1] + "c", s.hashTags[1] + "d", "e"}
	cs := s.newClients(nil, s.plan.pace)
	for id := range 2 {
		cs.repeat(id, func(dice *rand.Rand, through string) { l.increment(dice, through) })
		cs.repeat(2+id, l.move)
	}
	cs.repeat(4, func(_ *rand.Rand, through string) { l.audit(through) })
	return workload{clients: cs, verifyRemains: func() {}, verify: func() {
		through := oneOf(s.operator.dice, s.Live()...)
		for _, reply := range []string{l.audit(through), l.increment(s.operator.dice, through), l.audit(through)} {
			if failed(reply) {
				s.t.Errorf("the cluster is OK, but a transaction on a whole database fails: %s", reply)
			}
		}
	}}
}

// connect returns a connection to the load's database. If selecting that has failed, so does every later command.
func (l *wholeDatabaseLoad) connect(through string) *redisConn {
	conn := l.dial(through)
	if failed(conn.pipeline([]string{"SELECT", "2"})[0]) {
		conn.close()
		conn.conn = nil
	}
	return conn
}

// increment runs one attempt, and returns its last reply.
func (l *wholeDatabaseLoad) increment(dice *rand.Rand, through string) string {
	conn := l.connect(through)
	defer conn.close()
	replies := conn.pipeline([]string{"WATCH", wholeDatabaseCounter}, []string{"GET", wholeDatabaseCounter})
	if i := slices.IndexFunc(replies, failed); i >= 0 {
		return replies[i]
	}
	count, _ := strconv.Atoi(replies[1]) // It is 0 before the first flush.
	count++
	first := oneOf(dice, "DBSIZE", "KEYS *", "SCAN 0", "RANDOMKEY", "SCRIPT EXISTS "+strings.Repeat("0", 40))
	commands := [][]string{strings.Fields(first)}
	set := []string{"SET", wholeDatabaseCounter, strconv.Itoa(count)}
	wantEnd := " OK [" + wholeDatabaseCounter + "]]"
	if count == 1 || dice.IntN(2) == 0 {
		place := oneOf(dice, l.places...)
		commands = append(commands, []string{"FLUSHDB"}, []string{"KEYS", "*"}, []string{"SET", place, "token"}, []string{"RANDOMKEY"}, set, []string{"DBSIZE"})
		wantEnd = " OK [] OK " + place + " OK 2]"
	} else {
		commands = append(commands, set, []string{"KEYS", wholeDatabaseCounter + "*"})
	}
	reply := conn.multi(commands...)
	l.expectOutcome("a transaction on a whole database", reply)
	if failed(reply) || reply == "nil" || l.mayHaveLostTransactions() {
		return reply
	}
	if !strings.HasSuffix(reply, wantEnd) {
		l.t.Errorf("%s: got %s, want it to end with %s", describeCommands(commands), reply, wantEnd)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reached[count] {
		l.t.Errorf("two transactions under WATCH have raised the counter to %d", count)
	}
	l.reached[count] = true
	l.highest = max(l.highest, count)
	return reply
}

// move tries to take the token from each place in turn.
func (l *wholeDatabaseLoad) move(dice *rand.Rand, through string) {
	conn := l.connect(through)
	defer conn.close()
	for _, from := range l.places {
		reply := conn.pipeline([]string{"RENAMENX", from, oneOf(dice, l.places...)})[0]
		if reply != "-ERR no such key" && failed(reply) {
			l.expectOutcome("RENAMENX", reply)
			return
		}
	}
}

// audit reads all keys in one transaction, checks them, and returns the reply.
func (l *wholeDatabaseLoad) audit(through string) string {
	conn := l.connect(through)
	defer conn.close()
	l.mu.Lock()
	least := l.highest
	l.mu.Unlock()
	reply := conn.multi([]string{"GET", wholeDatabaseCounter}, append([]string{"EXISTS"}, l.places...))
	l.expectOutcome("an audit of a whole database", reply)
	if failed(reply) || l.mayHaveLostTransactions() {
		return reply
	}
	found := elements(reply)
	count, _ := strconv.Atoi(found[0]) // It is 0 before the first flush.
	if count < least || found[1] != strconv.Itoa(min(count, 1)) {
		l.t.Errorf("the counter and the number of tokens are %s, want at least %d, and one token", reply, least)
	}
	return reply
}
