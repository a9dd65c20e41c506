package nodetest

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

// These checks replace the final reads of keys that may have lost writes. Such a key must still answer, and may
// hold only what a client has written to it.

// readRemains reads a plain key through every node. They must agree, except that a cache may evict the key between
// two reads. It must then stay absent.
func (s *search) readRemains(key string) register {
	s.t.Helper()
	var found []register
	for _, name := range s.Live() {
		value, err := s.Get(name, key, "")
		if err != nil && !errors.Is(err, kv.ErrNotFound) {
			s.t.Fatalf("the cluster is OK, but %s cannot be read through %s: %v", key, name, err)
		}
		found = append(found, register{exists: err == nil, value: value})
	}
	states := slices.Compact(slices.Clone(found))
	evicted := s.plan.evictsAnyKey() && len(states) == 2 && !states[1].exists
	if len(states) > 1 && !evicted {
		s.t.Errorf("after the recovery, %v read %s as %v", s.Live(), key, found)
	}
	return found[0]
}

// checkRegisterRemains checks that each part of a register's value is from another write that was not refused.
func (s *search) checkRegisterRemains(key string, ops []porcupine.Operation) {
	s.t.Helper()
	unused := map[string]bool{}
	for _, op := range ops {
		if out := op.Output.(output); out.swapped || out.unknown {
			unused[strings.TrimSpace(op.Input.(input).new.value)] = true
		}
	}
	held := s.readRemains(key)
	for part := range strings.FieldsSeq(held.value) {
		if !unused[part] {
			s.t.Errorf("%s holds %s, which its writes do not explain:%s", key, held, describe(ops))
		}
		delete(unused, part)
	}
}

// noteLedgerRemains updates the ledger with the outcome of each key that may have lost its write or its deletion.
// The ledger keeps the written value, so its checks still reject any other.
func (s *search) noteLedgerRemains() {
	s.t.Helper()
	for _, key := range slices.Concat(s.ledger.Keys(Present), s.ledger.Keys(Absent)) {
		if !s.mayHaveLost(key) {
			continue
		}
		_, value := s.ledger.Fate(key)
		if s.readRemains(key).exists {
			s.ledger.note(key, value, Present)
		} else {
			s.ledger.note(key, value, Absent)
		}
	}
}

// reportsDamagedPage reports whether an error is that of a large collection with a missing or outdated page.
func reportsDamagedPage(message string) bool {
	return strings.Contains(message, " is damaged: ") && strings.Contains(message, "page")
}

// collectionRemains returns the reply to a read of a collection, or an empty array if that reports a damaged page.
func (s *search) collectionRemains(db int, args ...string) string {
	s.t.Helper()
	conn := s.dial(oneOf(s.operator.dice, s.Live()...))
	defer conn.close()
	reply := conn.pipeline([]string{"SELECT", strconv.Itoa(db)}, args)[1]
	if reportsDamagedPage(reply) {
		return array()
	}
	if failed(reply) {
		s.t.Fatalf("the cluster is OK, but %q fails: %s", args, reply)
	}
	return reply
}

// checkListRemains checks that a list holds only numbers that were pushed.
func (s *search) checkListRemains(db int, key string, pushed func(int) bool) {
	s.t.Helper()
	for _, element := range elements(s.collectionRemains(db, "LRANGE", key, "0", "-1")) {
		if n, err := strconv.Atoi(element); err != nil || !pushed(n) {
			s.t.Errorf("%s holds %.40q, which no client has pushed", key, element)
		}
	}
}

func below(limit int) func(int) bool {
	return func(n int) bool { return 0 <= n && n < limit }
}

// checkIntegerRemains checks that a transaction can still add to some keys.
func (s *search) checkIntegerRemains(keys ...string) {
	s.t.Helper()
	s.mustAnswer(incrAll(keys...)...)
}

// checkTransactionRemains checks the lists, integers and jobs of a txnLoad.
func (s *search) checkTransactionRemains(l *txnLoad) {
	s.t.Helper()
	for _, group := range slices.Sorted(maps.Keys(l.groups)) {
		session := &txnSession{txnLoad: l, group: group}
		s.checkIntegerRemains(session.key("a"), session.key("b"), session.key("c"))
		for _, list := range []string{session.key("d"), session.key("e")} {
			s.checkListRemains(0, list, func(n int) bool { return hasPush(l.groups[group], list, n) })
		}
	}
	if l.jobs == nil {
		return
	}
	replies := l.jobs.pushes
	for _, list := range l.jobs.lists {
		s.checkListRemains(0, list, func(job int) bool { return job < len(replies) && !s.refused(replies[job]) })
	}
	returned := slices.Sorted(slices.Values(l.jobs.returned))
	if len(slices.Compact(returned)) != len(l.jobs.returned) {
		s.t.Errorf("a job was returned twice: %v", l.jobs.returned)
	}
}

// hasPush reports whether a history of transactions pushes a number to a list.
func hasPush(ops []porcupine.Operation, list string, n int) bool {
	element := pad(strconv.Itoa(n))
	for _, op := range ops {
		for _, args := range op.Input.(txnInput).commands {
			if args[0] == "RPUSH" && args[1] == list && slices.Contains(args[2:], element) {
				return true
			}
		}
	}
	return false
}

// mayBeOrphaned reports whether the only reference to an entry may have been lost, so that nothing deletes it. That
// is the index for a script, and the journal's head for a segment, which also returns if its deletion is lost.
// The parts of an import that was undone expire only after the search has ended.
func (s *search) mayBeOrphaned(e *kv.Entry) bool {
	if e.Deleted {
		return false
	}
	if sha, isScript := bytes.CutPrefix(e.Key, namespace.Internal.Key([]byte("script/"))); isScript {
		index := namespace.Internal.Key(append([]byte("scripts/"), sha[0]))
		return s.mayHaveLost(string(index))
	}
	if bytes.HasPrefix(e.Key, format.StagingPrefix) {
		return e.Expires != 0 && s.mayHaveLostTransactions()
	}
	_, number, isSegment := format.SplitSegmentKey(e.Key)
	return isSegment && (s.mayHaveLost(string(format.HeadKey(claim.Marked(number)))) || s.mayHaveLost(string(e.Key)))
}

// awaitStraysOffered waits until former replicas have handed over their entries of the partitions that may have
// lost writes. Until then, such an entry can bring back a lost key.
func (s *search) awaitStraysOffered() {
	s.t.Helper()
	began := time.Now()
	const straysTime = 2 * time.Minute // A former replica looks for them every minute.
	s.awaitUntil(began.Add(straysTime), func() error {
		for _, name := range s.Live() {
			r := s.Node(name).Ring()
			for _, e := range s.entries(name) {
				if s.mayHaveLost(string(e.Key)) && !slices.Contains(r.Replicas(r.Partition(e.Key)), r.Index(name)) {
					return fmt.Errorf("%s still has %q, of which it is no replica", name, e.Key)
				}
			}
		}
		return nil
	})
	s.operator.acted = s.operator.acted.Add(time.Since(began))
}

// recordsRecovery reports whether an entry is the one by which `recover` ends the chains of backups.
func (s *search) recordsRecovery(e *kv.Entry) bool {
	return s.operator.forced && bytes.Equal(e.Key, derived.BackdatedKey())
}
