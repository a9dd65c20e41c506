package coordinator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/admission"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// This file decides what the replicas' answers mean for one operation of a round. It does no I/O, and
// reads no clock. Its rules are:
//
//  1. An operation has succeeded once a quorum of every live ring has performed it.
//  2. It has certainly failed only if no replica has stored it, and none still can.
//  3. After any other failure its outcome is unknown.
//  4. A replica that could not be reached gets a hint at once. One that has rejected the entry gets a hint
//     only when another replica has stored it, because the write may otherwise be reported as failed.

// replicaState is what a coordinator knows about one replica's part in an operation.
type replicaState uint8

const (
	// pending means that the replica's answer is awaited.
	pending replicaState = iota
	// withheld means that the replica gets the entry only after others have answered; see sendOrder.
	withheld
	// stored means that the replica holds the entry, or has performed an operation other than an Apply.
	stored

	// The remaining states are failures. From here on, a state never changes.

	// skipped means that the entry was withheld and will not be sent, because full stores have rejected it.
	skipped
	// superseded means that the replica has rejected the entry because it holds a newer version.
	superseded
	// overwritten means that the replica holds a newer version, but may have stored the entry before that.
	overwritten
	// promised means that a promise for the key, or a GC threshold, has made the replica reject the operation.
	promised
	// belowFloor means that the entry is older than the promise floor of a replica that has restarted.
	belowFloor
	// full means that the replica's store has no space.
	full
	// tooLarge means that the entry exceeds a limit of the replica's store, or of the peer protocol.
	tooLarge
	// stale means that the replica knows a newer ring, and has done nothing.
	stale
	// unsent means that the operation has not reached the replica, and never will.
	unsent
	// unknown means that the call has failed in another way, so the replica may have performed it.
	unknown
)

// stateSet is a set of replica states. State s is bit 1<<s.
type stateSet uint16

const (
	// anyFailure has all states from skipped on.
	anyFailure stateSet = 1<<(unknown+1) - 1<<skipped
	// anyNewer has the states of a replica that holds a newer version.
	anyNewer stateSet = 1<<superseded | 1<<overwritten
	// anyPromise has the states of a replica that has promised to store nothing so old.
	anyPromise stateSet = 1<<promised | 1<<belowFloor
	// anyNoSpace has the states that full stores cause.
	anyNoSpace stateSet = 1<<full | 1<<skipped
	// anyRetriable has the states of a replica that certainly lacks the entry, and may accept another attempt.
	anyRetriable stateSet = 1<<superseded | anyPromise | 1<<stale | 1<<unsent
)

// stateAfter returns the state of a replica that has answered op with result.
func stateAfter(op *kv.Op, result *kv.Result) replicaState {
	err := result.Err
	isWrite := op.Verb == kv.Apply
	switch {
	case err == nil && (!isWrite || result.Entry.Version == op.Version):
		return stored
	case err == nil && result.Existed:
		return superseded
	case err == nil:
		return overwritten
	case errors.Is(err, kv.ErrFull):
		return full
	case errors.Is(err, peer.ErrStale):
		return stale
	case isWrite && admission.Decode(op.Version, result) == admission.BelowFloor:
		return belowFloor
	case errors.Is(err, kv.ErrConflict):
		return promised
	case errors.Is(err, peer.ErrNotSent):
		return unsent
	case errors.Is(err, kv.ErrTooLarge):
		return tooLarge
	}
	return unknown
}

// verdict is what has become of an operation.
type verdict uint8

const (
	// undecided means that the coordinator must wait for more answers.
	undecided verdict = iota
	// succeeded means that a quorum of every live ring has performed the operation.
	succeeded
	// failedFull means that no replica has stored the entry, and a quorum is up but lacks the space.
	failedFull
	// failedTooLarge means that every replica has rejected the entry because of its size.
	failedTooLarge
	// noQuorum means that too few replicas have performed the operation. Some may have, or still will.
	noQuorum
)

// fault is the reason why one replica has not performed an operation.
type fault struct {
	replica int // It is an index into the plan's Members.
	err     error
}

// tally counts the answers to one operation. A replica is identified by its index in the plan's Members.
type tally struct {
	op     *kv.Op
	plan   *topology.ReplicaPlan
	states [quorum.MaxReplicas]replicaState

	// decided never becomes false again. Later answers still count, and can improve a verdict of noQuorum.
	decided bool
	evicted bool       // A replica's newer version is an eviction floor.
	ballot  kv.Version // It is the highest version that a replica in the state promised has named.

	durable  int32       // It counts the replicas that have stored the entry durably.
	hinted   int32       // It counts the other nodes for which a hint was due.
	rejected quorum.Mask // These replicas are due a hint once another has stored the entry.

	answers []quorum.Answer // These say what the replicas hold, unless the operation is an Apply.
	faults  []fault         // These are in the order of their arrival.
}

// init starts the count. holders is the replicas that are already known to hold the entry.
func (t *tally) init(op *kv.Op, plan *topology.ReplicaPlan, holders quorum.Mask) {
	t.op = op
	t.plan = plan
	t.set(holders, stored)
	t.settle()
}

// set changes the state of several replicas.
func (t *tally) set(replicas quorum.Mask, state replicaState) {
	for at := range t.plan.Members {
		if replicas.Has(at) {
			t.states[at] = state
		}
	}
}

// in returns the replicas that are in a state.
func (t *tally) in(state replicaState) quorum.Mask { return t.inAny(1 << state) }

// inAny returns the replicas that are in one of several states.
func (t *tally) inAny(states stateSet) (replicas quorum.Mask) {
	for at, state := range t.states[:len(t.plan.Members)] {
		if states&(1<<state) != 0 {
			replicas = replicas.With(at)
		}
	}
	return replicas
}

// allIn reports whether every replica is in one of several states.
func (t *tally) allIn(states stateSet) bool { return t.inAny(^states) == 0 }

// count records the answer of a pending replica. It returns the verdict, and the replicas for which a hint
// has become due. These include the coordinator's own replica if it has rejected what another has stored.
func (t *tally) count(at int, result *kv.Result) (_ verdict, hints quorum.Mask) {
	state := stateAfter(t.op, result)
	t.states[at] = state
	switch state {
	case stored:
		if t.op.Verb == kv.Apply {
			t.durable += int32(result.Receipt.Durable)
		} else {
			t.answers = append(t.answers, replica.AnswerOf(at, result, false))
		}
	case superseded, overwritten:
		t.evicted = t.evicted || admission.Decode(t.op.Version, result) == admission.Evicted
		t.faults = append(t.faults, fault{at, fmt.Errorf("%s holds a newer version", t.plan.Members[at].Name)})
	case promised:
		if t.ballot.Compare(result.Entry.Version) < 0 {
			t.ballot = result.Entry.Version
		}
		t.faults = append(t.faults, fault{at, result.Err})
	default:
		t.faults = append(t.faults, fault{at, result.Err})
	}
	if t.op.Verb == kv.Apply && len(t.faults) > 0 {
		hints = t.hintsAfter(at, result.Err)
	}
	t.settle()
	return t.verdict(), hints
}

// hintsAfter applies rule 4 after a replica has answered a write, with err if it has failed.
//
// A replica gets no hint if the key's next prepare round has overtaken the entry, because that round normally writes
// a newer one. Otherwise read repair or anti-entropy delivers the entry.
func (t *tally) hintsAfter(at int, err error) (hints quorum.Mask) {
	isOwn := at == t.plan.Self
	switch t.states[at] {
	case full, tooLarge:
		t.rejected = t.rejected.With(at)
	case promised:
		if !isOwn && opkind.IsOffer(t.op) { // It may only hold an entry that the offer has overtaken.
			t.rejected = t.rejected.With(at)
		}
	case belowFloor:
		if !isOwn && !opkind.IsRepair(t.op) {
			t.rejected = t.rejected.With(at)
		}
	case unsent, unknown:
		if !isOwn && isTransient(err) {
			hints = hints.With(at)
		}
	}
	if t.in(stored) != 0 {
		hints |= t.rejected
		t.rejected = 0
	}
	t.hinted += int32(hints.Count())
	if t.plan.Self >= 0 && hints.Has(t.plan.Self) {
		t.hinted--
	}
	return hints
}

// isTransient reports whether a replica that has failed with err can be given the entry later. That is
// not worth it for a damaged replica, which copies the whole partition.
func isTransient(err error) bool {
	if errors.Is(err, damage.ErrPartition) {
		return false
	}
	isTimeout := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
	return isTimeout || errors.Is(err, peer.ErrUnavailable) || errors.Is(err, peer.ErrOverloaded) || errors.Is(err, peer.ErrClock)
}

// settle decides the operation once it has reached its quorums, or can no longer reach one of them.
func (t *tally) settle() {
	if t.decided {
		return
	}
	switch quorums := t.plan.Write; {
	case quorums.Reached(t.in(stored)):
		t.decided = true
	case quorums.Lost(t.inAny(anyFailure)):
		// If only full stores have answered, the remaining answers may prove that the write has certainly failed.
		mayProveFailure := t.in(stored) == 0 && t.onlyFullStores() && !t.allIn(anyFailure)
		t.decided = !mayProveFailure
	}
}

// verdict returns what the answers so far show.
func (t *tally) verdict() verdict {
	switch {
	case !t.decided:
		return undecided
	case t.plan.Write.Reached(t.in(stored)):
		return succeeded
	case t.isTooLargeForAll():
		return failedTooLarge
	case t.allIn(anyFailure) && t.lacksSpace():
		return failedFull
	}
	return noQuorum
}

// isTooLargeForAll reports whether every replica has rejected the entry because of its size. The coordinator's own does
// not get an offer that the others have rejected.
func (t *tally) isTooLargeForAll() bool {
	rejected := t.in(tooLarge)
	if opkind.IsOffer(t.op) && t.states[t.plan.Self] == unsent {
		rejected = rejected.With(t.plan.Self)
	}
	return rejected.Count() == len(t.plan.Members)
}

// release ends the first stage of fullStoresFirst if its answers allow that. It returns the withheld
// replicas that must now be sent the entry. It skips them if full stores have rejected the entry, and no
// replica can have stored it.
func (t *tally) release() (send quorum.Mask) {
	waiting := t.in(withheld)
	isStoredNowhere := t.allIn(1<<withheld | 1<<pending | 1<<full | 1<<unsent)
	switch {
	case waiting == 0:
		return 0
	case isStoredNowhere && t.in(pending) != 0:
		return 0
	case isStoredNowhere && t.in(full) != 0:
		t.set(waiting, skipped)
		t.settle()
		return 0
	}
	t.set(waiting, pending)
	return waiting
}

// abandon decides the operation if it cannot succeed without some silent replicas.
func (t *tally) abandon(silent quorum.Mask) {
	lost := t.inAny(anyFailure) | (silent &^ t.in(stored))
	if t.plan.Write.Lost(lost) {
		t.decided = true
	}
}

// contested reports whether a concurrent write of the key has made a replica reject the operation.
func (t *tally) contested() bool { return t.inAny(anyNewer|anyPromise) != 0 }

// lostToContention reports whether an operation that has not succeeded was decided with such a rejection.
func (t *tally) lostToContention() bool { return t.decided && t.contested() }

// onlyFloors reports whether promise floors have rejected the entry, and no newer write is in its way.
func (t *tally) onlyFloors() bool {
	return t.in(belowFloor) != 0 && t.inAny(anyNewer|1<<promised) == 0
}

// onlyFullStores reports whether some stores are full, and no other replica that got the call has failed.
func (t *tally) onlyFullStores() bool {
	return t.inAny(anyNoSpace) != 0 && t.inAny(anyFailure&^(anyNoSpace|1<<unsent)) == 0
}

// lacksSpace reports whether the operation could still reach its quorums if no store were full.
func (t *tally) lacksSpace() bool {
	return t.onlyFullStores() && !t.plan.Write.Lost(t.in(unsent))
}

// errorOf returns the error of the first replica that has answered with a failure state. There must be one.
func (t *tally) errorOf(state replicaState) error {
	first := slices.IndexFunc(t.faults, func(f fault) bool { return t.states[f.replica] == state })
	return t.faults[first].err
}

// receipt counts the replicas of the newest ring that have taken part. ring is that ring's version.
func (t *tally) receipt(ring uint64) kv.Receipt {
	newest := t.plan.Write[len(t.plan.Write)-1]
	return kv.Receipt{
		N:        t.plan.N,
		Need:     newest.Need,
		Ring:     ring,
		Answered: (t.in(stored) & newest.Of).Count(),
		Durable:  int(t.durable),
		Hinted:   int(t.hinted),
	}
}

// err returns the error for the verdict: nil, kv.ErrFull, kv.ErrTooLarge or else peer.ErrUnavailable.
func (t *tally) err() error {
	switch t.verdict() {
	case succeeded:
		return nil
	case failedFull:
		return t.errorOf(full)
	case failedTooLarge:
		return t.errorOf(tooLarge)
	}
	causes := make([]error, len(t.faults))
	for i, f := range t.faults {
		causes[i] = f.err
	}
	return &quorumError{receipt: t.receipt(0), key: bytes.Clone(t.op.Key), faults: causes}
}

// proposalError converts the error of a Paxos accept round to what [caspaxos.Replicas] requires. The
// results kv.ErrConflict and peer.ErrStale cause a retry, so they are only for a proposal that no replica holds.
func (t *tally) proposalError(err error) error {
	isStale := errors.Is(err, peer.ErrStale)
	mayRetry := t.allIn(anyRetriable)
	switch {
	case err == nil, isStale && mayRetry:
		return err
	case mayRetry:
		return kv.ErrConflict
	case isStale:
		return member.Unclear(err)
	case t.lostToContention():
		return contended(err)
	}
	return err
}
