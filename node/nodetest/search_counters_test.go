package nodetest

import (
	"fmt"
	"math/rand/v2"
	"strconv"
)

// counterPair is two keys that one client increments together.
type counterPair struct {
	keys [2]string
	// least is the last count that the client has seen, and most also includes all increments with an unknown outcome.
	least, most int
}

// startCounters increments long-lived keys in bursts. So they stay claimed across write-backs, and are often idle after one.
// No later write hides a lost increment.
func (s *search) startCounters() workload {
	pairs := make([]counterPair, 2)
	cs := s.newClients(nil, 2*s.plan.pace)
	for id := range pairs {
		pair := &pairs[id]
		name := fmt.Sprint(oneOf(s.operator.dice, "", s.hashTags[id]), "counters/", id)
		pair.keys = [2]string{name + "a", name + "b"}
		cs.repeat(id, func(dice *rand.Rand, through string) {
			for range 1 + dice.IntN(3) {
				if failed(pair.increment(s, through)) {
					return
				}
			}
		})
	}
	return workload{clients: cs, verify: func() {
		for i := range pairs {
			if reply := pairs[i].increment(s, oneOf(s.operator.dice, s.Live()...)); failed(reply) {
				s.t.Errorf("the cluster is OK, but incrementing %q fails: %s", pairs[i].keys, reply)
			}
		}
	}}
}

// increment runs one transaction, and checks and returns its reply.
func (p *counterPair) increment(s *search, through string) string {
	conn := s.dial(through)
	defer conn.close()
	reply := conn.multi([]string{"INCR", p.keys[0]}, []string{"INCR", p.keys[1]})
	s.expectOutcome("an increment of two counters", reply)
	if !s.refused(reply) {
		p.most++
	}
	if failed(reply) || s.mayHaveLostTransactions() {
		return reply
	}
	counts := elements(reply)
	count, _ := strconv.Atoi(counts[0]) // 0 is out of range.
	if counts[0] != counts[1] || count <= p.least || count > p.most {
		s.t.Errorf("%q are %s after an increment, want equal counts from %d to %d", p.keys, reply, p.least+1, p.most)
	}
	p.least = count
	return reply
}
