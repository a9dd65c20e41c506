package node

import (
	"fmt"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// tooFew says that too few replicas did what was asked. It is
// peer.ErrUnavailable and nothing else: what single replicas said must not be
// taken for the answer.
type tooFew struct {
	receipt kv.Receipt
	key     []byte
	faults  []error
}

// Error states each cause once.
func (e *tooFew) Error() string {
	return fmt.Sprintf("%d of %d replicas answered for %q, %d are needed: %s",
		e.receipt.Answered, e.receipt.N, e.key, e.receipt.Need, summarize(e.faults))
}

// Unwrap returns peer.ErrUnavailable.
func (e *tooFew) Unwrap() error { return peer.ErrUnavailable }

// summarize joins the replicas' errors. Of those with the same cause it gives the first, and the count.
func summarize(faults []error) string {
	var parts []string
	for rest := slices.Clone(faults); len(rest) > 0; {
		first, before := rest[0], len(rest)
		rest = slices.DeleteFunc(rest, func(err error) bool {
			return err.Error() == first.Error() || all([]error{err, first}, kv.ErrFull) || all([]error{err, first}, kv.ErrTooLarge)
		})
		text := first.Error()
		if count := before - len(rest); count > 1 {
			text += fmt.Sprintf(" (on %d replicas)", count)
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, "; ")
}
