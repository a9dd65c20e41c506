package witnessmodel

import (
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/test/model/search"
)

// This file checks how old copies resume; see node/internal/recovery/backfill.go.
//
// One key has three replicas, of which at least two are old copies. The key was written twice, and then deleted and purged.
// Each replica starts at any point of that history. Every majority that may vote must see the latest of those points.

// The flaws of a backfill.
const (
	VoteAtOnce       Flaw = "an old copy votes as soon as it resumes"
	CopyFromMajority Flaw = "an old copy votes once it has compared itself with a majority"
	KeepObsolete     Flaw = "an old copy keeps a key that another replica has purged"
	KeepOwnMark      Flaw = "an old copy does not take over the higher mark of another replica"
	IgnoreThreshold  Flaw = "copied entries pass the GC threshold"
)

const (
	replicas   = 3
	lastWrite  = 2
	afterPurge = lastWrite + 1
)

type replica struct {
	version uint8 // It is 0 if the key is missing.
	marked  bool  // The replica's mark and GC threshold are above all versions.
	votes   bool
	// copied and compared say with which replicas the two steps of the backfill are complete.
	copied, compared [replicas]bool
}

type restored struct {
	replicas [replicas]replica
	newest   uint8 // It is the version that reads must return.
}

// CheckBackfill returns a shortest counterexample, or nil.
func CheckBackfill(flaw Flaw) error {
	_, err := search.Space[restored, restored, string]{
		Initial: restoredClusters(),
		Key:     func(s *restored) restored { return *s },
		Expand: func(s *restored, emit func(*restored, string)) error {
			for at := range replicas {
				s.backfill(at, flaw, emit)
			}
			return s.checkMajorities()
		},
	}.Check()
	return err
}

func restoredClusters() []restored {
	const points = afterPurge + 1
	var all []restored
	for n := range uint8(points * points * points) {
		ages := []uint8{n % points, n / points % points, n / points / points}
		s := restored{newest: slices.Max(ages) % afterPurge}
		for at, age := range ages {
			r := &s.replicas[at]
			r.version = age % afterPurge
			r.marked = age == afterPurge
			r.copied[at] = true
			r.compared[at] = true
		}
		all = append(all, s)
		s.replicas[0].votes = true // It is not known to be old, although it may have missed writes.
		all = append(all, s)
	}
	return all
}

func (s *restored) backfill(at int, flaw Flaw, emit func(*restored, string)) {
	own := s.replicas[at]
	step := func(enabled bool, name string, change func(*replica)) {
		if enabled && !own.votes {
			next := *s
			change(&next.replicas[at])
			emit(&next, fmt.Sprint("replica ", at, " ", name))
		}
	}
	hasCopied := covers(own.copied, flaw)
	for from, source := range s.replicas {
		step(!own.copied[from] && !hasCopied, fmt.Sprint("copies from ", from), func(r *replica) {
			r.copied[from] = true
			if !r.marked || flaw == IgnoreThreshold {
				r.version = max(r.version, source.version)
			}
		})
		step(hasCopied, fmt.Sprint("applies the mark of ", from), func(r *replica) {
			r.compared[from] = true
			if r.obsoleteBy(source) && flaw != KeepObsolete {
				r.version = 0
			}
			if source.marked && flaw != KeepOwnMark {
				r.marked = true
			}
		})
	}
	isComplete := hasCopied && covers(own.compared, flaw)
	step(isComplete || flaw == VoteAtOnce, "starts to vote", func(r *replica) { r.votes = true })
}

func covers(done [replicas]bool, flaw Flaw) bool {
	left := len(slices.DeleteFunc(done[:], func(isDone bool) bool { return isDone }))
	return left == 0 || (left == 1 && flaw == CopyFromMajority)
}

func (r *replica) obsoleteBy(other replica) bool {
	return other.marked && other.version == 0 && !r.marked
}

func (s *restored) checkMajorities() error {
	for at, a := range s.replicas {
		b := s.replicas[(at+1)%replicas]
		read := max(a.version, b.version)
		if a.obsoleteBy(b) || b.obsoleteBy(a) {
			read = 0
		}
		if a.votes && b.votes && read != s.newest {
			return errors.New("a majority misses the newest state")
		}
	}
	return nil
}
