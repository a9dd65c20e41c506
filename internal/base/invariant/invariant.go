// Package invariant reports violated invariants in test builds, which have the build tag "assertions". (Pebble uses
// the tag "invariants" for its own checks.)
//
// Every check is guarded by the constant [Enabled], so other builds contain neither the check nor its arguments:
//
//	if invariant.Enabled && next < current {
//		invariant.Violated("the fence only rises", "from %d to %d", current, next)
//	}
//
// A check that holds must be deterministic and must not change behavior: it starts no goroutine, sets no timer and does no I/O.
package invariant

import (
	"cmp"
	"fmt"
	"runtime/debug"
)

// Violated ends the process with a panic that has the name of an invariant, the facts that contradict it, and the caller's
// stack. The facts are formatted as by [fmt.Sprintf]. It does not return.
//
// The panic happens on a new goroutine, where nothing can recover it. Otherwise net/http and the request handlers would
// turn it into a failed request, which tests that inject faults tolerate.
func Violated(name, format string, facts ...any) {
	message := fmt.Sprintf("invariant violated: %s: %s\n\n%s", name, fmt.Sprintf(format, facts...), debug.Stack())
	go func() { panic(message) }()
	select {}
}

// OnlyRises reports a violation if the number that what names falls from was to now.
func OnlyRises[N cmp.Ordered](what string, was, now N) {
	if now < was {
		Violated(what+" only rises", "from %v to %v", was, now)
	}
}
