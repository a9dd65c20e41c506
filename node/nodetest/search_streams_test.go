package nodetest

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"sync"
)

// streamLoad appends numbered entries to a stream. Blocked readers wait for later ones, and a consumer group shares them.
type streamLoad struct {
	*search
	key string

	mu        sync.Mutex // guards what follows
	adds      []string   // the replies to XADD; entry n has the index n-1
	reads     []streamRead
	delivered []int // to the group
}

// streamRead is the entries that an XREAD returned.
type streamRead struct {
	after   int
	entries []int
}

var streamID = regexp.MustCompile(`\[(\d+)-0 `)

// streamEntries returns the numbers of the entries in a reply.
func streamEntries(reply string) []int {
	var entries []int
	for _, match := range streamID.FindAllStringSubmatch(reply, -1) {
		n, _ := strconv.Atoi(match[1])
		entries = append(entries, n)
	}
	return entries
}

func (s *search) startStreams() workload {
	l := &streamLoad{search: s, key: oneOf(s.operator.dice, "", s.hashTags[0]) + "stream"}
	s.accept(s.Live()[0], "XGROUP", "CREATE", l.key, "group", "0", "MKSTREAM")
	cs := s.newClients(nil, s.plan.pace)
	cs.repeat(0, l.add)
	cs.repeat(1, l.read)
	cs.repeat(2, l.consume)
	cs.repeat(3, l.consume)
	return workload{clients: cs, verify: l.verify, verifyRemains: l.verifyRemains}
}

func (l *streamLoad) last() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.adds)
}

func (l *streamLoad) add(_ *rand.Rand, through string) {
	reply := l.do(through, "XADD", l.key, fmt.Sprint(l.last()+1, "-0"), "field", pad("value"))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.adds = append(l.adds, reply)
}

// read often waits for an entry after the next, so that it is woken in vain.
func (l *streamLoad) read(dice *rand.Rand, through string) {
	after := max(0, l.last()-2+dice.IntN(5))
	reply := l.do(through, "XREAD", "BLOCK", "800", "STREAMS", l.key, fmt.Sprint(after, "-0"))
	l.expectOutcome("XREAD", reply)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reads = append(l.reads, streamRead{after: after, entries: streamEntries(reply)})
}

func (l *streamLoad) consume(dice *rand.Rand, through string) {
	reply := l.do(through, "XREADGROUP", "GROUP", "group", fmt.Sprint("consumer", dice.IntN(2)), "COUNT", "2", "BLOCK", "500", "STREAMS", l.key, ">")
	l.expectOutcome("XREADGROUP", reply)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delivered = append(l.delivered, streamEntries(reply)...)
}

// expectOutcome fails the test if a reply is an error that no fault explains.
func (s *search) expectOutcome(command, reply string) {
	if failed(reply) && !s.refused(reply) && !outcomeUnknown(reply) {
		s.t.Errorf("%s: %s", command, reply)
	}
}

func (l *streamLoad) verify() {
	stored := streamEntries(l.mustAnswer("XRANGE", l.key, "-", "+"))
	for i, reply := range l.adds {
		l.expectOutcome("XADD", reply)
		present := slices.Contains(stored, i+1)
		if !failed(reply) && !present || l.refused(reply) && present {
			l.t.Errorf("the reply to entry %d was %s, and the stream has %v", i+1, reply, stored)
		}
	}
	l.checkReads(stored)
	pending := streamEntries(l.mustAnswer("XPENDING", l.key, "group", "-", "+", "1000"))
	slices.Sort(l.delivered)
	for i, entry := range l.delivered {
		repeated := i > 0 && l.delivered[i-1] == entry
		if repeated || !slices.Contains(pending, entry) {
			l.t.Errorf("the group has received %v, and %v are pending", l.delivered, pending)
			break
		}
	}
}

// verifyRemains checks that all entries were added, that no read has skipped one, and that none was delivered twice.
func (l *streamLoad) verifyRemains() {
	for _, reply := range l.adds {
		l.expectOutcome("XADD", reply)
	}
	seen := slices.Concat(l.delivered, streamEntries(l.collectionRemains(0, "XRANGE", l.key, "-", "+")))
	for _, r := range l.reads {
		seen = append(seen, r.entries...)
	}
	for _, entry := range seen {
		if entry > len(l.adds) || l.refused(l.adds[entry-1]) {
			l.t.Fatalf("the stream has had entry %d, which was not added", entry)
		}
	}
	var added []int
	for i, reply := range l.adds {
		if !failed(reply) || slices.Contains(seen, i+1) {
			added = append(added, i+1)
		}
	}
	l.checkReads(added)
	if distinct := slices.Compact(slices.Sorted(slices.Values(l.delivered))); len(distinct) != len(l.delivered) {
		l.t.Errorf("the group has received %v", l.delivered)
	}
}

// checkReads checks that each XREAD has returned consecutive entries of the stream.
func (l *streamLoad) checkReads(stored []int) {
	for _, r := range l.reads {
		first, _ := slices.BinarySearch(stored, r.after+1)
		want := stored[first:min(first+len(r.entries), len(stored))]
		if !slices.Equal(r.entries, want) {
			l.t.Errorf("XREAD after %d returned %v of the stream %v", r.after, r.entries, stored)
		}
	}
}
