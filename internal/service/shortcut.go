package service

import (
	"bytes"
	"time"

	"github.com/thunderdb/thunderdb/internal/engine/command"
	"github.com/thunderdb/thunderdb/internal/engine/txn"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
)

// This file has the route Shortcut. internal/engine/txn/shortcut.go says when a cluster allows it.

// These are the round trips of jobs on their own routes, through a node that does not own their keys.
const (
	readTrips        = 1
	atomicReadTrips  = 2
	writeTrips       = 2
	updateTrips      = 3
	transactionTrips = 6
	// shortcutTrips is the sum from which a shortcut is worthwhile. It takes eight round trips, and more CPU time.
	shortcutTrips = 12
)

const (
	// maxShortcutBytes limits the arguments of a shortcut, because the journal stores its values once more.
	maxShortcutBytes = 32 << 10
	// maxJobsPerTrip keeps pipelines with the coordinators if most of their commands share round trips anyway.
	maxJobsPerTrip = 4
)

// TakesShortcuts reports whether a pipeline may take the route Shortcut at the moment.
func (s *Session) TakesShortcuts() bool {
	return s.Transactions.TakesShortcuts() && !s.PerKeyCommands && s.Needs == Needs{}
}

// suitsShortcut reports whether jobs should take the route Shortcut. It may ask their executor.
func (s *Session) suitsShortcut(jobs [][]Call) bool {
	group, ok := shortcutGroup(jobs)
	if !ok || s.countTrips(jobs) < max(shortcutTrips, len(jobs)/maxJobsPerTrip) {
		return false
	}
	return s.Transactions.ReadyForShortcut(s.ctx, group)
}

// shortcutGroup returns the group of the jobs' keys. ok is false if the jobs are too large, have a script, or have
// several groups, which journal 0 would take away from their executors.
func shortcutGroup(jobs [][]Call) (group txn.Group, ok bool) {
	size := 0
	for _, calls := range jobs {
		for _, c := range calls {
			for _, arg := range c.Args {
				size += len(arg)
			}
			if c.Data == nil || size > maxShortcutBytes {
				return 0, false
			}
			for key := range c.Data.Keys.Of(c.Args) {
				its := txn.GroupOf(c.DB, key)
				if ok && its != group {
					return 0, false
				}
				group = its
				ok = true
			}
		}
	}
	return group, ok
}

// countTrips estimates the serial round trips of running jobs without scripts separately.
func (s *Session) countTrips(jobs [][]Call) (total int) {
	var previous *Call // It is the last job if that can share its round trips.
	previousTrips := 0
	for _, calls := range jobs {
		first := &calls[0]
		trips := s.tripsOf(calls)
		batches := len(calls) == 1 && !first.Data.Transactional(first.Args)
		shares := batches && previous != nil && trips == previousTrips && overlap(previous, first)
		if !shares {
			total += trips
		}
		previousTrips = trips
		previous = nil
		if batches {
			previous = first
		}
	}
	return total
}

// overlap reports whether two consecutive commands usually share their round trips.
func overlap(a, b *Call) bool {
	if a.Data.Access != b.Data.Access {
		return false
	}
	if a.Data == b.Data || a.Data.Access != command.Modify {
		return true
	}
	keyOfA, _ := a.Data.OnlyKey(a.Args)
	keyOfB, _ := b.Data.OnlyKey(b.Args)
	return bytes.Equal(keyOfA, keyOfB)
}

// tripsOf returns the round trips of one job.
func (s *Session) tripsOf(calls []Call) int {
	first := &calls[0]
	atomic := s.needsAllKeys(first.Data, first.Args)
	switch access := first.Data.Access; {
	case len(calls) > 1 && s.onlyKey(calls) != nil:
		return updateTrips
	case len(calls) > 1, first.Data.Transactional(first.Args), atomic && access != command.Read:
		return transactionTrips
	case atomic:
		return atomicReadTrips
	case access == command.Read:
		return readTrips
	case access == command.Modify:
		return updateTrips
	}
	return writeTrips
}

// RunShortcut runs the first jobs of a pipeline on the route Shortcut, and returns the replies of each. The other jobs
// have changed nothing, and must run separately. An error reply means that any of the jobs may have run.
func (s *Session) RunShortcut(jobs [][]Call) (replies [][]resp.Value, lookups command.Lookups, err error) {
	req := command.Shortcut(s.partsOf(jobs))
	req.Patience = s.Transactions.ShortcutPatience(s.countTrips(jobs))
	began := time.Now()
	answers, err := s.sendSequence(req)
	if took := time.Since(began); len(answers) < len(jobs) || took > req.Patience {
		s.Transactions.PauseShortcuts(took)
	}
	if len(answers) == 0 {
		return nil, lookups, err
	}
	s.Transactions.CountRequests(len(answers), began)
	for i := range answers {
		answers[i] = lookups.Take(answers[i])
	}
	replies, err = s.finishSequence(jobs, answers)
	return replies, lookups, err
}
