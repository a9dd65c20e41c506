package collection

import (
	"errors"
	"fmt"
)

// ErrTooLarge is returned for an element above Limits.Hard, or a collection of more than 2^32-1 elements.
var ErrTooLarge = errors.New("too large")

// failure is the panic of Abort.
type failure struct{ err error }

// Abort unwinds the stack to the nearest [Recover]. The methods of a collection in pages call it if a
// page is unavailable or damaged. That collection must not be used again.
func Abort(err error) { panic(failure{err}) }

// Recover must be deferred by code that uses a collection in pages. It stores the error of an
// [Abort] in err, and lets other panics continue.
func Recover(err *error) {
	if r := recover(); r != nil {
		*err = Cause(r)
	}
}

// Cause returns the error of an [Abort], given the result of recover. It resumes any other panic.
func Cause(recovered any) error {
	f, ok := recovered.(failure)
	if !ok {
		panic(recovered)
	}
	return f.err
}

func (t *tree) damaged(id PageID, problem string) {
	t.abortDamaged(invalid("page %d of tree %d is damaged: %s", id, t.id, problem))
}

func (t *tree) abortDamaged(err error) {
	t.pages.NoteDamage(t.id)
	Abort(fmt.Errorf("%w; delete the key or restore it from a backup", err))
}

// check aborts if an operation on a page failed.
func (t *tree) check(operation string, id PageID, err error) {
	if err != nil {
		Abort(fmt.Errorf("%s page %d of tree %d: %w", operation, id, t.id, err))
	}
}
