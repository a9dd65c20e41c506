package search

import (
	"errors"
	"testing"
)

var errFound = errors.New("found")

// numbersBelow returns a space in which a step adds 1 or doubles, and reaching bad is a violation.
func numbersBelow(limit, bad int) Space[int, int, string] {
	return Space[int, int, string]{
		Initial: []int{1, 1, 5},
		Key:     func(n *int) int { return *n },
		Expand: func(n *int, emit func(*int, string)) error {
			if *n == bad {
				return errFound
			}
			emit(new((*n+1)%limit), "add")
			emit(new(*n*2%limit), "double")
			return nil
		},
	}
}

func TestVisitsEachStateOnce(t *testing.T) {
	t.Parallel()
	if states, err := numbersBelow(100, -1).Check(); states != 100 || err != nil {
		t.Errorf("got %d states and %v, want 100 and no error", states, err)
	}
}

func TestReportsAShortestCounterexample(t *testing.T) {
	t.Parallel()
	const want = "found, after:\ndouble\nadd\ndouble"
	if _, err := numbersBelow(100, 22).Check(); !errors.Is(err, errFound) || err.Error() != want {
		t.Errorf("got %q, want %q", err, want)
	}
}
