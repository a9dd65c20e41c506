// Package search explores the state space of a model breadth first, and finds a shortest
// counterexample.
package search

import (
	"fmt"
	"slices"
	"strings"
)

// A Space has states of type S, which are identified by keys of type K, and steps of type E.
type Space[S any, K comparable, E any] struct {
	Initial []S
	// Key identifies a state. States with equal keys are visited only once.
	Key func(*S) K
	// Expand returns an error if a state violates a property. Otherwise it emits each successor,
	// with the step that leads to it. It must be deterministic.
	Expand func(s *S, emit func(*S, E)) error
}

// Check visits all reachable states, and returns how many it has found. It stops at the first error
// of Expand, and wraps it with the steps that lead to it, one per line.
func (sp Space[S, K, E]) Check() (states int, err error) {
	// States are numbered as they are found. Only those of two levels are kept in memory.
	numbers := map[K]int32{}
	current := int32(-1)
	var parents []int32 // by number; -1 for an initial state
	var level, next []S
	emit := func(s *S, _ E) {
		key := sp.Key(s)
		if _, seen := numbers[key]; !seen {
			numbers[key] = int32(len(parents))
			parents = append(parents, current)
			next = append(next, *s)
		}
	}
	for i := range sp.Initial {
		emit(&sp.Initial[i], *new(E))
	}
	for len(next) > 0 {
		level, next = next, level[:0]
		for i := range level {
			current++
			if err := sp.Expand(&level[i], emit); err != nil {
				return len(parents), fmt.Errorf("%w, after:%s", err, sp.trace(numbers, parents, current))
			}
		}
	}
	return len(parents), nil
}

// trace describes the path to a state. It repeats the steps, which saves storing one for each state.
func (sp Space[S, K, E]) trace(numbers map[K]int32, parents []int32, at int32) string {
	var path []int32
	for ; parents[at] >= 0; at = parents[at] {
		path = append(path, at)
	}
	s := sp.Initial[slices.IndexFunc(sp.Initial, func(s S) bool { return numbers[sp.Key(&s)] == at })]
	var text strings.Builder
	for _, want := range slices.Backward(path) {
		found := false
		_ = sp.Expand(new(s), func(next *S, step E) { // a state with a successor is not a violation
			if !found && numbers[sp.Key(next)] == want {
				found = true
				s = *next
				fmt.Fprintf(&text, "\n%+v", step)
			}
		})
	}
	return text.String()
}
