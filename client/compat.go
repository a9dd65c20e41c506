package client

import (
	"errors"
	"fmt"
	"strings"
)

// refusedReverse returns the error for a listing that has failed with err because the node runs 0.13.0, or nil. That
// release calls reverse a bad request, and only the text tells it from others.
func refusedReverse(err error) error {
	problem, isProblem := errors.AsType[*Problem](err)
	if !isProblem || !strings.Contains(problem.Detail, `"reverse" is not supported here: keys sort only in ascending order`) {
		return nil
	}
	return noReverseError{node: problem.Node}
}

// noReverseError is ErrUnsupported without its text, which would blame the store.
type noReverseError struct{ node string }

func (e noReverseError) Error() string {
	return fmt.Sprintf("node %s runs 0.13.0, which cannot list keys in reverse; upgrade it", e.node)
}

func (noReverseError) Unwrap() error { return ErrUnsupported }
