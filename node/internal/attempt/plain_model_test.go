package attempt

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// This model checks the verdict for a put with an entry of its own. The rival and the replicas' histories are those
// of overwritten_model_test.go. The coordinator's quorum read takes the place of the prepare round. The coordinator
// is the third replica, and any one replica is silent afterwards.

// plainPut is one run of the model.
type plainPut struct {
	replicas      [3]replicaHistory
	silent        int
	aboveMajority bool // The trace says that the version is above a quorum read.
	rivalCreates  bool // The rival is from a bulk load that skips existing keys.
}

// allPlainPuts returns the runs in which the barrier finds the rival.
func allPlainPuts(aboveMajority bool) []plainPut {
	var runs []plainPut
	for replicas := range allHistories() {
		for silent := range replicas {
			barrierFindsRival := replicas[(silent+1)%3].rival != never || replicas[(silent+2)%3].rival != never
			if barrierFindsRival {
				runs = append(runs, plainPut{replicas: replicas, silent: silent, aboveMajority: aboveMajority})
			}
		}
	}
	return runs
}

// stores reports whether a replica stores the put.
func (h replicaHistory) stores() bool { return h.getsAccept && h.rival > beforeAccept }

// rival returns the rival's record. A bulk load's differs from a put's only in having no ticket.
func (p plainPut) rival() Record {
	op := kv.Op{Verb: kv.Put}
	if !p.rivalCreates {
		op.Tag = Ticket{ID: 8, Floor: 10, Limit: 50}.Append(nil)
	}
	r := Record{Version: at(30), Stored: true}
	r.parseTrace(AppendPlain(nil, Plain, &op, &kv.Result{}, false), map[uint64]bool{7: true})
	return r
}

func (p plainPut) verdict() Verdict {
	kind := PlainLatest
	if p.replicas[2].rival <= beforePrepare {
		kind = Plain
	}
	put := Record{Version: at(20), Stored: true}
	put.parseTrace(AppendPlain(nil, kind, &ticketed, &kv.Result{}, p.aboveMajority), map[uint64]bool{7: true})

	witnesses := []Witness{{Storage: 1}, {Storage: 2}, {Storage: 3}}
	for i, h := range p.replicas {
		if i == p.silent {
			continue
		}
		w := &witnesses[i]
		w.Span = time.Hour
		if h.stores() {
			w.Records = append(w.Records, put)
		}
		if h.rival != never {
			w.Records = append(w.Records, p.rival())
		}
		w.Records = append(w.Records, other(Restamp, 50, 30))
	}
	verdict, _ := NewEvidence(witnesses, twoOfThree, at(50)).Decide(&ticketed)
	return verdict
}

// isWrong reports whether the verdict loses the put, or repeats one that a client may have read.
func (p plainPut) isWrong() bool {
	copies := 0
	for _, h := range p.replicas {
		if h.stores() {
			copies++
		}
	}
	verdict := p.verdict()
	isLost := verdict == Applied && majorityHasRival(p.replicas, beforeThePut)
	isRepeated := verdict == NotApplied && copies >= 2
	return isLost || isRepeated
}

func TestModelOfAnOverwrittenPutAfterAQuorumRead(t *testing.T) {
	t.Parallel()
	wrongWithoutRead := 0
	for _, p := range allPlainPuts(true) {
		everyQuorumHasRival := majorityHasRival(p.replicas, beforePrepare)
		switch {
		case everyQuorumHasRival: // The read would have given the put a higher version.
			if p.isWrong() {
				wrongWithoutRead++
			}
		case p.isWrong():
			t.Fatalf("%+v: verdict %d is wrong", p, p.verdict())
		case p.verdict() == Unknown:
			t.Fatalf("%+v: the outcome is unknown", p)
		}
	}
	if wrongWithoutRead == 0 {
		t.Error("the model finds no lost write although the read is omitted")
	}
}

func TestModelOfAnOverwrittenPutWithoutAQuorumRead(t *testing.T) {
	t.Parallel()
	for _, p := range allPlainPuts(false) {
		if p.isWrong() {
			t.Fatalf("%+v: verdict %d is wrong", p, p.verdict())
		}
	}
}

// A write that has found its key missing cannot be ordered after the put, so the quorum read proves nothing.
func TestModelOfAPutThatLostToABulkLoad(t *testing.T) {
	t.Parallel()
	for _, p := range allPlainPuts(false) {
		p.rivalCreates = true
		want := p.verdict()
		p.aboveMajority = true
		if got := p.verdict(); got != want {
			t.Fatalf("%+v: verdict %d, want %d as without the read", p, got, want)
		}
	}
}
