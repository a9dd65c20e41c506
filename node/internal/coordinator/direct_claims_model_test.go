package coordinator

import (
	"errors"
	"math/bits"
	"testing"

	"github.com/thunderdb/thunderdb/test/model/search"
)

// This is a model of direct_claims.go and trust.go. It visits all states of one key on three replicas, which hold version 5:
//
//   - The executor offers claim 7 through its own replica. If the claim counts, it validates the claim, and commits.
//   - The owner may run a blind write of version 6, and then runs a delete of version 8, which reports what it has replaced.
//   - Any entry may be copied to another replica, as by a repair.
//
// The delete must not report version 5 or 6 after a commit, nor version 6 if the claim has made that write fail.

var (
	errMissedCommit = errors.New("a delete is ordered after a transaction, but reports what the key held before it")
	errSawLostWrite = errors.New("a delete reports a write that never took effect")
)

// The replicas and versions of the model.
const (
	modelOwner    = 0
	modelExecutor = 1

	modelBase   = 5
	modelBlind  = 6
	modelClaim  = 7
	modelDelete = 8
)

// claimRules selects the rule that is weakened.
type claimRules struct {
	anyMajority   bool // a claim counts without the owner's vote
	ignoresReader bool // the owner votes although a write has read the key before the claim
	trustsFailed  bool // the owner trusts its copy after its own write has failed
	onlyQuorum    bool // a quorum read overrides the claim in the owner's copy
}

// ownerStep is the progress of the owner's two writes.
type ownerStep uint8

const (
	ownerIdle ownerStep = iota
	ownerWritesBlindly
	ownerBeforeDelete
	ownerDeletes
	ownerDone
)

type claimModel struct {
	held   [3]uint8
	stored [modelDelete + 1]uint8 // by version: the replicas that ever held it

	promised  bool // The executor's replica has promised the claim, and has sent the offer.
	confirmed bool // The owner has voted for it.
	committed bool

	owner    ownerStep
	refused  uint8 // the replicas that have refused the blind write
	doubted  bool
	reported uint8 // the version that the delete has read
}

func onMajority(replicas uint8) bool { return bits.OnesCount8(replicas) >= 2 }

func (m *claimModel) accepts(i int, v uint8) bool {
	isPromised := i == modelExecutor && m.promised && v < modelClaim
	return v > m.held[i] && !isPromised
}

func (m claimModel) store(i int, v uint8) *claimModel {
	m.held[i] = v
	m.stored[v] |= 1 << i
	return &m
}

// agreed returns the version that two replicas hold, or 0. A read returns only such a version.
func (m *claimModel) agreed() uint8 {
	for i, v := range m.held {
		if v == m.held[(i+1)%3] {
			return v
		}
	}
	return 0
}

func (rules claimRules) expand(m *claimModel, emit func(*claimModel, string)) error {
	rules.claim(*m, emit)
	rules.write(*m, emit)
	for i := range m.held {
		for _, v := range m.held {
			if m.accepts(i, v) {
				emit(m.store(i, v), "an entry is copied")
			}
		}
	}
	switch {
	case !onMajority(m.stored[modelDelete]):
		return nil
	case m.committed:
		return errMissedCommit
	case m.reported == modelBlind && onMajority(m.stored[modelClaim]):
		return errSawLostWrite
	}
	return nil
}

// claim adds the executor's steps.
func (rules claimRules) claim(m claimModel, emit func(*claimModel, string)) {
	if !m.promised {
		m.promised = m.held[modelExecutor] == modelBase
		emit(&m, "the executor makes its offer")
		return
	}
	for i := range m.held {
		if i == modelExecutor || m.held[i] != modelBase {
			continue
		}
		next := m.store(i, modelClaim)
		if i == modelOwner {
			next.confirmed = m.owner != ownerDeletes || rules.ignoresReader
		}
		emit(next, "the offer arrives")
	}
	counts := onMajority(m.stored[modelClaim]) && (m.confirmed || rules.anyMajority)
	if counts && m.agreed() == modelClaim {
		m.committed = true
		emit(&m, "the executor validates and commits")
	}
}

// write adds the owner's steps.
func (rules claimRules) write(m claimModel, emit func(*claimModel, string)) {
	switch m.owner {
	case ownerIdle:
		for _, step := range []ownerStep{ownerWritesBlindly, ownerBeforeDelete} {
			m.owner = step
			emit(new(m), "the owner begins")
		}
	case ownerWritesBlindly:
		rules.writeBlindly(m, emit)
	case ownerBeforeDelete:
		m.reported = m.held[modelOwner]
		if m.doubted {
			m.reported = m.agreed()
		}
		if m.reported == 0 {
			return
		}
		if m.held[modelOwner] == modelClaim && !rules.onlyQuorum {
			m.reported = modelClaim
		}
		m.owner = ownerDeletes
		if m.reported == modelClaim { // The executor runs the delete.
			m.owner = ownerDone
		}
		emit(&m, "the delete reads its key")
	case ownerDeletes:
		for i := range m.held {
			if m.accepts(i, modelDelete) {
				emit(m.store(i, modelDelete), "the delete arrives")
			}
		}
	}
}

func (rules claimRules) writeBlindly(m claimModel, emit func(*claimModel, string)) {
	for i := range m.held {
		if m.accepts(i, modelBlind) {
			emit(m.store(i, modelBlind), "the blind write arrives")
		} else if m.held[i] != modelBlind {
			next := m
			next.refused |= 1 << i
			emit(&next, "the blind write is refused")
		}
	}
	m.owner = ownerBeforeDelete
	if onMajority(m.stored[modelBlind]) {
		emit(new(m), "the blind write succeeds")
	}
	if onMajority(m.refused) {
		m.doubted = !rules.trustsFailed
		emit(&m, "the blind write fails")
	}
}

func TestRulesOfDirectClaims(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		rules claimRules
		want  error
	}{
		"all rules":              {claimRules{}, nil},
		"without the owner":      {claimRules{anyMajority: true}, errMissedCommit},
		"a write in flight":      {claimRules{ignoresReader: true}, errMissedCommit},
		"a failed write is read": {claimRules{trustsFailed: true}, errSawLostWrite},
		"own claim is ignored":   {claimRules{onlyQuorum: true}, errMissedCommit},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			start := claimModel{held: [3]uint8{modelBase, modelBase, modelBase}}
			space := search.Space[claimModel, claimModel, string]{
				Initial: []claimModel{start},
				Key:     func(m *claimModel) claimModel { return *m },
				Expand:  c.rules.expand,
			}
			if _, err := space.Check(); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}
