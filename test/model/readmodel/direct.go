package readmodel

import (
	"errors"

	"github.com/thunderdb/thunderdb/test/model/search"
)

// This file checks the version that a direct read gives a missing key (node/internal/coordinator/direct.go). Check
// assumes that it changes if the key is created and purged. Here the key has three replicas, and the reader is none
// of them. One write and one delete reach each replica at any time, unless its GC threshold has passed them.

// The flaws of direct reads.
const (
	OwnThreshold     Flaw = "the reader uses its own GC threshold"
	HighestThreshold Flaw = "the reader accepts GC thresholds that differ"
	EarlyThreshold   Flaw = "a replica reads its GC threshold only before the key"
	LateThreshold    Flaw = "a replica reads its GC threshold only after the key"
)

const (
	replicas = 3
	majority = 2
	// These are the timestamps of the entries.
	valueTime, tombstoneTime = 1, 2
	// A replica answers in three steps: its threshold, the key, and its threshold again. A round has the answers of a majority.
	answerSteps = 3
	roundSteps  = majority * answerSteps
)

type directState struct {
	// held is the timestamp of each replica's entry, or 0. A replica stores only what is above its threshold.
	held, threshold [replicas]uint8
	// steps counts those of the reader's rounds, and asked is the replica of the last one.
	steps, asked uint8
	reported     [2][majority]uint8
	// existed is set if a majority has held the value between the rounds.
	existed bool
}

// CheckDirect explores all executions in which two direct reads find a key missing, and returns a counterexample
// if they give it the same version although it has existed between them.
func CheckDirect(flaw Flaw) error {
	_, err := search.Space[directState, directState, string]{
		Initial: []directState{{}},
		Key:     func(s *directState) directState { return *s },
		Expand: func(s *directState, emit func(*directState, string)) error {
			if s.steps == 2*roundSteps {
				return s.verify(flaw)
			}
			for r := range uint8(replicas) {
				s.expand(r, flaw, emit)
			}
			return nil
		},
	}.Check()
	return err
}

func (s *directState) verify(flaw Flaw) error {
	first := s.reported[0]
	second := s.reported[1]
	unchanged := first == second && first[0] == first[1]
	switch flaw {
	case OwnThreshold:
		unchanged = true
	case HighestThreshold:
		unchanged = max(first[0], first[1]) == max(second[0], second[1])
	}
	if unchanged && s.existed {
		return errors.New("the key counts as unchanged, but has existed between the rounds")
	}
	return nil
}

// expand emits the steps of one replica.
func (s *directState) expand(r uint8, flaw Flaw, emit func(*directState, string)) {
	step := func(name string, change func(*directState)) {
		next := *s
		change(&next)
		heldBetweenRounds := next.steps == roundSteps && next.holders() >= majority
		next.existed = next.existed || heldBetweenRounds
		emit(&next, name+[replicas]string{" at A", " at B", " at C"}[r])
	}
	for at := max(s.held[r], s.threshold[r]) + 1; at <= tombstoneTime; at++ {
		step([...]string{valueTime: "write", tombstoneTime: "delete"}[at], func(s *directState) { s.held[r] = at })
	}
	if s.threshold[r] < tombstoneTime {
		step("raise the threshold", func(s *directState) { s.threshold[r]++ })
	} else if s.held[r] == tombstoneTime {
		step("purge", func(s *directState) { s.held[r] = 0 })
	}

	answer := s.steps % roundSteps / answerSteps
	round := s.steps / roundSteps
	begins := s.steps%answerSteps == 0
	ends := s.steps%answerSteps == answerSteps-1
	mayAnswer := r == s.asked
	if begins {
		mayAnswer = answer == 0 || r != s.asked
	}
	findsEntry := !begins && !ends && s.held[r] != 0
	compares := ends && flaw != EarlyThreshold && flaw != LateThreshold
	thresholdMoved := compares && s.reported[round][answer] != s.threshold[r]
	if !mayAnswer || findsEntry || thresholdMoved {
		return
	}
	step("read", func(s *directState) {
		if begins || (ends && flaw == LateThreshold) {
			s.reported[round][answer] = s.threshold[r]
		}
		s.asked = r
		s.steps++
	})
}

func (s *directState) holders() (count int) {
	for _, at := range s.held {
		if at == valueTime {
			count++
		}
	}
	return count
}
