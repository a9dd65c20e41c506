package nodetest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
)

// messageLoad runs transactions that publish, on all routes. No subscriber may get a message twice, or one of a
// transaction that has not committed.
type messageLoad struct {
	*search
	keys  []string
	feeds []*eventFeed

	mu sync.Mutex // It guards pipelines.
	// pipelines has the words that each connection has sent, in order.
	pipelines [][]string
}

func (s *search) startMessages() workload {
	l := &messageLoad{search: s, keys: []string{"messages", s.hashTags[0] + "messages"}, feeds: s.listenAtAll(s.Live())}
	cs := s.newClients(nil, 2*s.plan.pace)
	for id := range 2 {
		cs.repeat(id, l.send)
	}
	return workload{clients: cs, verify: l.verify, verifyRemains: func() { l.received() }}
}

func (l *messageLoad) send(dice *rand.Rand, through string) {
	key := l.keys[0] // This one stays with its coordinator.
	route := inQuickScript
	if dice.IntN(3) > 0 {
		key = l.keys[1]
		route = oneOf(dice, inQuickScript, inScriptOnTwoKeys, inMultiWithPublish)
	}
	var commands [][]string
	words := make([]string, 1+dice.IntN(3))
	for i := range words {
		words[i] = fmt.Sprintf("%x", dice.Int64N(1<<48))
		commands = append(commands, route(key, words[i])...)
	}
	if slices.ContainsFunc(l.pipeline(through, commands...), failed) {
		return // A transaction with an unknown outcome may commit after the next one.
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pipelines = append(l.pipelines, words)
}

// received checks what each subscriber has got for duplicates and for its connections' order, and returns all of it.
func (l *messageLoad) received() (all []string) {
	for _, f := range l.feeds {
		got := f.after(0)
		all = append(all, got...)
		position := map[string]int{}
		for i, word := range got {
			if position[word] != 0 {
				l.t.Errorf("a subscriber got the message %s twice", word)
			}
			position[word] = 1 + i
		}
		for _, words := range l.pipelines {
			arrived := slices.DeleteFunc(slices.Clone(words), func(word string) bool { return position[word] == 0 })
			if !slices.IsSortedFunc(arrived, func(a, b string) int { return position[a] - position[b] }) {
				l.t.Errorf("one connection published %q, and a subscriber got them in another order", words)
			}
		}
	}
	return all
}

func (l *messageLoad) verify() {
	committed := slices.Concat(l.committedWords(l.keys[0]), l.committedWords(l.keys[1]))
	for _, word := range l.received() {
		if !slices.Contains(committed, word) {
			l.t.Errorf("a subscriber got the message %s, whose transaction has not committed", word)
		}
	}
}
