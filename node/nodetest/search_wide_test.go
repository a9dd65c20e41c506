package nodetest

import (
	"fmt"
	"math/rand/v2"
	"strconv"
)

// wideKeys is more keys than an executor validates within a batch.
const wideKeys = 1100

// wideExpiring is a key with a short TTL, which makes a repeated transaction freeze its keys before it runs.
const wideExpiring = "wide/expiring"

// wideLoad moves money between accounts whose total is 0. Some of its transactions also read so many other keys
// that they are validated beside the batches, while small ones keep changing the accounts.
type wideLoad struct {
	*search
	accounts []string
}

func (s *search) startWideTransactions() workload {
	l := &wideLoad{search: s}
	for i, tag := range []string{s.hashTags[0], s.hashTags[0], s.hashTags[1], ""} {
		l.accounts = append(l.accounts, fmt.Sprint(tag, "wide/account", i))
	}
	cs := s.newClients(nil, s.plan.pace)
	cs.repeat(0, func(dice *rand.Rand, through string) {
		reply := l.multi(through, l.transfer(dice))
		l.expectOutcome("a small transfer", reply)
		if dice.IntN(4) == 0 {
			reply = l.do(through, "SET", wideExpiring, "1", "PX", strconv.Itoa(1+dice.IntN(500)))
			l.expectOutcome("a write with a TTL", reply)
		}
	})
	cs.repeat(1, func(dice *rand.Rand, through string) {
		switch dice.IntN(6) {
		case 0:
			l.audit(through, nil)
		case 1:
			l.audit(through, l.transfer(dice))
		}
	})
	return workload{clients: cs, verify: func() {
		if reply := l.audit(s.Live()[0], nil); failed(reply) {
			s.t.Errorf("the cluster is OK, but a transaction on %d keys fails: %s", wideKeys, reply)
		}
	}}
}

func (l *wideLoad) multi(through string, commands [][]string) string {
	conn := l.dial(through)
	defer conn.close()
	return conn.multi(commands...)
}

// transfer returns the commands that move a random amount between two accounts.
func (l *wideLoad) transfer(dice *rand.Rand) [][]string {
	amount := strconv.Itoa(1 + dice.IntN(1000))
	return [][]string{{"DECRBY", oneOf(dice, l.accounts...), amount}, {"INCRBY", oneOf(dice, l.accounts...), amount}}
}

// audit runs some writes in a wide transaction that then reads the accounts. It checks their total, and returns the reply.
func (l *wideLoad) audit(through string, writes [][]string) string {
	commands := append([][]string{append([]string{"EXISTS", wideExpiring}, numberedKeys(wideKeys)...)}, writes...)
	for _, account := range l.accounts {
		commands = append(commands, []string{"GET", account})
	}
	reply := l.multi(through, commands)
	l.expectOutcome("a wide transaction", reply)
	if failed(reply) {
		return reply
	}
	results := leaves(reply)
	total := 0
	for _, balance := range results[len(results)-len(l.accounts):] {
		if balance == "nil" {
			continue
		}
		amount, err := strconv.Atoi(balance)
		if err != nil {
			l.t.Errorf("a wide transaction has answered %s", reply)
		}
		total += amount
	}
	if total != 0 && !l.mayHaveLostTransactions() {
		l.t.Errorf("a wide transaction has seen a total of %d, want 0: %s", total, reply)
	}
	return reply
}
