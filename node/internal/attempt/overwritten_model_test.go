package attempt

import (
	"iter"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// This model checks the verdict for a put that shares a Paxos entry, when another put competes with it. The
// entry has version 20, and the rival 30. The put may count as applied only if it can be ordered before the
// rival, that is, unless the rival was acknowledged before the put began.

// arrival is when the rival reaches one replica.
type arrival int

const (
	beforeThePut arrival = iota
	beforePrepare
	beforeAccept
	afterAccept
	never
)

// replicaHistory is what has happened to one replica.
type replicaHistory struct {
	rival      arrival
	getsAccept bool
}

// allHistories yields every combination for three replicas.
func allHistories() iter.Seq[[3]replicaHistory] {
	var each []replicaHistory
	for rival := beforeThePut; rival <= never; rival++ {
		each = append(each, replicaHistory{rival, false}, replicaHistory{rival, true})
	}
	return func(yield func([3]replicaHistory) bool) {
		for i := range len(each) * len(each) * len(each) {
			first := each[i%len(each)]
			second := each[i/len(each)%len(each)]
			third := each[i/len(each)/len(each)]
			if !yield([3]replicaHistory{first, second, third}) {
				return
			}
		}
	}
}

// log returns the replica's records after a barrier with a base.
func (h replicaHistory) log(base uint64) []Record {
	var records []Record
	if h.getsAccept {
		entry := own(Derived, 20, 5)
		entry.Stored = h.rival > beforeAccept
		records = append(records, entry)
	}
	if h.rival != never {
		records = append(records, other(Plain, 30, 0))
	}
	return append(records, other(Restamp, 50, base))
}

// majorityHasRival reports whether the rival has reached two replicas by a step.
func majorityHasRival(replicas [3]replicaHistory, by arrival) bool {
	count := 0
	for _, h := range replicas {
		if h.rival <= by {
			count++
		}
	}
	return count >= 2
}

// verdictAfter returns the verdict when the coordinator, which is the third replica, no longer answers.
func verdictAfter(replicas [3]replicaHistory) Verdict {
	witnesses := []Witness{{Storage: 1}, {Storage: 2}, {Storage: 3}}
	for i := range 2 {
		witnesses[i].Records = replicas[i].log(30)
		witnesses[i].Span = time.Hour
	}
	verdict, _ := NewEvidence(witnesses, twoOfThree, at(50)).Decide(&ticketed)
	return verdict
}

func TestModelOfAnOverwrittenPutInAPaxosEntry(t *testing.T) {
	t.Parallel()
	wrongWithoutPrepare := 0
	for replicas := range allHistories() {
		barrierFindsRival := replicas[0].rival != never || replicas[1].rival != never
		if !barrierFindsRival {
			continue
		}
		verdict := verdictAfter(replicas)
		isLost := verdict == Applied && majorityHasRival(replicas, beforeThePut)
		prepareFails := majorityHasRival(replicas, beforePrepare)
		switch {
		case prepareFails && isLost: // Only a one-round update would have sent the entry.
			wrongWithoutPrepare++
		case isLost:
			t.Errorf("%+v: the put counts as applied, but an earlier write has replaced it", replicas)
		case !prepareFails && verdict == Unknown:
			t.Errorf("%+v: the outcome is unknown, which it would not be for a put of its own", replicas)
		}
	}
	if wrongWithoutPrepare == 0 {
		t.Error("the model finds no lost write although the prepare round is omitted")
	}
}

func TestPutInAPaxosEntryCountsAsAppliedAfterAFlush(t *testing.T) {
	t.Parallel()
	barrier := Record{Version: at(50), Stored: true, Kind: Restamp, Base: kv.Version{Time: 30}}
	witnesses := []Witness{
		{Storage: 1, Span: time.Hour, Records: []Record{own(Derived, 20, 5), barrier}},
		{Storage: 2, Span: time.Hour, Records: []Record{barrier}},
		{Storage: 3},
	}
	if got, _ := NewEvidence(witnesses, twoOfThree, at(50)).Decide(&ticketed); got != Applied {
		t.Errorf("verdict %d, want Applied", got)
	}
}
