package nodetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// searchDatabases is how many databases the workloads use.
const searchDatabases = 3

// workload is a group of clients in a search. They expect errors, but no wrong answers.
type workload struct {
	*clients
	// verify runs once the clients have stopped and the cluster is OK. Every key must answer then.
	verify func()
	// verifyRemains, unless it is nil, replaces verify if transactions may have been lost.
	verifyRemains func()
	// check runs after the bubble, where a checker's timeout works. It may be nil.
	check func(t *testing.T)
}

// searchWorkloads start the workloads. Each has its own keys.
var searchWorkloads = map[string]func(*search) workload{
	"registers":           (*search).startRegisters,
	"HTTP":                (*search).startHTTP,
	"unique keys":         (*search).startUniqueKeys,
	"transactions":        func(s *search) workload { return s.startTransactions(nil) },
	"tagged transactions": func(s *search) workload { return s.startTransactions(s.hashTags) },
	"large lists":         (*search).startLargeLists,
	"streams":             (*search).startStreams,
	"expiry":              (*search).startExpiry,
	"eviction":            (*search).startEviction,
	"watch":               (*search).startWatch,
	"flush":               (*search).startFlush,
	"whole databases":     (*search).startWholeDatabases,
	"export":              (*search).startExport,
	"import":              (*search).startImport,
	"cached lists":        (*search).startCachedLists,
	"wide transactions":   (*search).startWideTransactions,
	"pipelines":           (*search).startPipelines,
	"repeated keys":       (*search).startRepeatedKeys,
	walksWorkload:         (*search).startWalks,
	"folder":              (*search).startFolder,
	"ranges":              (*search).startRanges,
	"counters":            (*search).startCounters,
	"messages":            (*search).startMessages,
	"races":               (*search).startRaces,
}

// repeat starts a client that calls step with a random running node, again and again.
func (cs *clients) repeat(id int, step func(dice *rand.Rand, through string)) {
	dice := cs.dice(id)
	cs.start(dice, func(context.Context) {
		if through := cs.node(dice, ""); through != "" {
			step(dice, through)
		}
	})
}

// mustAnswer runs a command after the faults, and returns its reply.
func (s *search) mustAnswer(args ...string) string {
	s.t.Helper()
	through := oneOf(s.operator.dice, s.Live()...)
	reply := s.do(through, args...)
	if failed(reply) {
		s.t.Fatalf("the cluster is OK, but %.40q through %s fails: %s", args, through, reply)
	}
	return reply
}

// startRegisters runs plain and conditional writes, whose history must be linearizable.
func (s *search) startRegisters() workload {
	r := s.Record(HistoryOptions{Keys: 2, PerKey: 24, Clients: 4, Every: s.plan.pace / 2})
	verify := func() {
		reader := &client{Recorder: r, seen: map[string]kv.Entry{}}
		for _, ops := range byKey(r.ops) {
			key := ops[0].Input.(input).key
			if s.mayHaveLost(key) {
				s.checkRegisterRemains(key, ops)
				continue
			}
			before := r.Len()
			reader.run(s.t.Context(), oneOf(s.operator.dice, s.Live()...), input{key: key, do: reading}, kv.Op{Verb: kv.Get})
			if r.Len() == before {
				s.t.Errorf("the cluster is OK, but %s cannot be read", key)
			}
		}
	}
	model := registers
	if s.plan.evictsAnyKey() {
		model = evictingRegisters()
	}
	return workload{clients: r.clients, verify: verify, check: func(t *testing.T) { checkHistory(t, r.History, model) }}
}

// startUniqueKeys writes each key once. No acknowledged write may be lost, and no deleted key may return.
func (s *search) startUniqueKeys() workload {
	load := s.Load(LoadOptions{Writers: 2, Readers: 1, Deletes: 0.3, Every: s.plan.pace / 2})
	return workload{clients: load.clients, verify: func() {
		through := []string{oneOf(s.operator.dice, s.Live()...)}
		must(s.t, errors.Join(load.Stop().Wrong...))
		s.noteLedgerRemains()
		must(s.t, s.checkFates(Present, through))
		must(s.t, s.checkGone(through))
	}}
}

// startTransactions runs transactions and plain commands on shared keys. With tags, it also runs a queue.
func (s *search) startTransactions(tags []string) workload {
	load := s.newLoad(2*s.plan.pace, tags)
	load.groupSessions = 8 // overlapping faults leave many outcomes unknown
	load.skew = s.plan.skew
	load.evicts = s.plan.runs("eviction")
	load.run()
	remains := func() { s.checkTransactionRemains(load) }
	return workload{clients: load.clients, verify: load.deleteLists, verifyRemains: remains, check: load.check}
}

// startEviction keeps the stores overflowing with values that have a TTL.
func (s *search) startEviction() workload {
	cs := s.newClients(nil, s.plan.pace)
	cs.repeat(0, func(dice *rand.Rand, through string) {
		size := int(s.opts.MaxMemory) / 12
		_ = putWithTTL(s.Cluster, through, fmt.Sprint("filler", dice.Uint32()), make([]byte, size), time.Hour) // faults make some fail
	})
	return workload{clients: cs, verify: func() {
		must(s.t, putFiller(s.Cluster, oneOf(s.operator.dice, s.Live()...)))
	}}
}

// startWatch changes keys in every way, and mirrors them by a watch that must end up equal to a listing.
func (s *search) startWatch() workload {
	m := s.startMirror(0, s.Live()...)
	m.lostWrites = func() bool { return s.operator.forced && s.mayHaveLostTransactions() }
	cs := s.newClients(nil, s.plan.pace)
	for id := range 2 {
		cs.repeat(id, func(dice *rand.Rand, through string) {
			key := fmt.Sprint("w/", dice.IntN(6))
			other := fmt.Sprint("w/", dice.IntN(6))
			value := fmt.Sprint(dice.IntN(1000))
			s.do(through, oneOf(dice,
				[]string{"SET", key, value},
				[]string{"SET", key, value, "PX", fmt.Sprint(1 + dice.IntN(1000))},
				[]string{"INCR", key},
				[]string{"DEL", key},
				[]string{"RENAME", key, other},
				incrAll(key, other),
			)...)
		})
	}
	return workload{clients: cs, verify: func() {
		m.moveTo(s.Live())
		s.awaitEqual(m, oneOf(s.operator.dice, s.Live()...))
		m.stop()
	}}
}
