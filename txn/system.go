package txn

import (
	"cmp"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/keyspace"
	"github.com/thunderdb/thunderdb/txn/origin"
)

// system is the run of a system program. Those are the layer's own programs, and the only ones that see the
// executor. They always run in a batch, and divide their work into small requests instead of having an allowance.
type system struct {
	tx *Tx
	e  *executor
}

func systemPrograms() map[string]Program {
	programs := map[string]Program{}
	for name, method := range map[string]func(system, [][]byte) ([]byte, error){
		format.CountProgram:    system.countClaims,
		format.PauseProgram:    system.pauseJournal,
		format.SettleProgram:   system.checkpoint,
		format.TouchProgram:    system.touchKeys,
		format.ReclaimProgram:  system.reclaimKeys,
		format.ScanProgram:     system.requestScan,
		format.ImportProgram:   system.importStep,
		format.HandOffProgram:  system.handOff,
		format.SweepProgram:    system.sweepTree,
		format.EvictProgram:    system.evictTree,
		format.StrayProgram:    system.deleteStrayPages,
		format.SnapshotProgram: system.serveSnapshot,
		format.PriorityProgram: system.prioritize,
	} {
		programs[name] = func(tx *Tx, args [][]byte) ([]byte, error) { return method(system{tx, tx.batch().e}, args) }
	}
	return programs
}

// batch returns the batch of a system program or of a background run's step.
func (tx *Tx) batch() *batch { return tx.host.(*batch) }

// ignore lets the run continue if it has ended in one of the given ways, and reports whether it had.
func (s system) ignore(endings ...ending) bool {
	if !slices.Contains(endings, s.tx.ending()) {
		return false
	}
	s.tx.err = nil
	return true
}

// localKey is like Tx.key, but skips a key that is foreign or arriving.
func (s system) localKey(name []byte) *cache.Key {
	if s.tx.err != nil {
		return nil
	}
	k := s.tx.key(name)
	s.ignore(endForeign, endArriving)
	return k
}

func (s system) prefetch(names [][]byte) {
	for _, name := range names {
		s.tx.Prefetch(name)
	}
}

// countClaims answers with the journal's [keyspace.Claims].
func (s system) countClaims([][]byte) ([]byte, error) {
	const maxChecked = 10_000 // beyond that the cluster is not quiet, and estimates suffice
	e := s.e
	var names [][]byte
	for _, k := range e.cache.Keys {
		if entry := k.Current(); k.Claimed() && (entry.Deleted || entry.Expires != 0) {
			names = append(names, k.Entry.Key)
		}
	}
	checked := len(names) <= maxChecked
	if checked {
		s.prefetch(names)
	}
	var claims keyspace.Claims
	for _, name := range names {
		if checked && !e.backgrounds.excludes(lockFrozen, name, nil) {
			s.localKey(name) // this validates the claim, or completes its release
		}
		switch k := e.cache.Keys[string(name)]; {
		case k == nil || !k.Claimed():
		case k.Current().Live(s.tx.Now()):
			claims.Expiring[namespace.Of(name)]++
		default:
			claims.Missing[namespace.Of(name)]++
		}
	}
	claims.Exact = checked && e.knowsAllClaims()
	claims.Strays = e.sweeper.Leftovers.MayHaveStrayClaims()
	return claims.Encode(), nil
}

// pauseJournal answers whether it has paused the executor and, with an argument, whether all is written back.
func (s system) pauseJournal(args [][]byte) ([]byte, error) {
	e := s.e
	if e.at.number == 0 {
		return nil, format.ErrMalformed
	}
	e.updatePause(true)
	done := e.pause == keyspace.Paused
	if done && len(args) > 0 {
		done = e.cache.Clean()
		e.writer.Hurry(!done)
	}
	var answer Encoder
	answer.Bool(done)
	return answer, nil
}

// checkpoint asks for a checkpoint of the commits up to a seq, or else of all so far. It answers whether that is
// complete, with [journal.SpaceEstimate.Settled] and the seq.
func (s system) checkpoint(args [][]byte) ([]byte, error) {
	if len(args) != 1 {
		return nil, format.ErrMalformed
	}
	e := s.e
	wanted := cmp.Or(Decode(args[0]).Uint(), e.journal.LastWrite)
	e.writer.Want(wanted)
	done := e.journal.PagesThrough >= wanted
	if done && e.journal.Truncatable() {
		e.sessions.Recheck = true // this makes the batch commit
	}
	var answer, through Encoder
	through.Uint(wanted)
	answer.Bool(done)
	answer.Uint(uint64(e.space.Settled))
	answer.Bytes(through)
	return answer, nil
}

// touchKeys reads keys, which makes the executor replace and then release any stray claims on them.
func (s system) touchKeys(names [][]byte) ([]byte, error) {
	s.prefetch(names)
	for _, name := range names {
		s.localKey(name)
	}
	return nil, nil
}

// reclaimKeys claims keys, which also defeats any earlier claim that is still in flight.
func (s system) reclaimKeys(names [][]byte) ([]byte, error) {
	s.prefetch(names)
	for _, name := range names {
		if k := s.localKey(name); k != nil {
			k.WantClaim = true
		} else if foreignItemOf(s.tx.w.failed[string(name)]) != nil {
			s.e.sweeper.Leftovers.Resolve(name)
		}
	}
	return nil, nil
}

// requestScan is the program by which a deposed executor reports that it has stopped writing.
func (s system) requestScan([][]byte) ([]byte, error) {
	s.e.sweeper.Leftovers.RequestScan()
	return nil, nil
}

func (s system) importStep(args [][]byte) ([]byte, error) {
	return origin.RunImportStep(s.tx, &s.e.journal.Receipt, args)
}
