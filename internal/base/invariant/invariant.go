// Package invariant reports violated invariants in test builds, which have the build tag "assertions". (Pebble uses the tag
// "invariants" for its own, much slower checks.)
//
// Every check is guarded by the constant [Enabled], so other builds contain neither the check nor its arguments:
//
//	if invariant.Enabled && next < current {
//		invariant.Violated("the fence only rises", "from %d to %d", current, next)
//	}
//
// A check must not change behavior. It starts no goroutine, sets no timer and draws no random number, so that a simulation
// has the same history with and without it.
package invariant

import "fmt"

// Violated panics with the name of an invariant and the facts that contradict it, which are formatted as by [fmt.Sprintf].
func Violated(name, format string, facts ...any) {
	panic(fmt.Sprintf("invariant violated: %s: %s", name, fmt.Sprintf(format, facts...)))
}
