// Package gcrule names the safety rules of tombstone collection, so that a test can switch one off
// and check that its histories then fail.
package gcrule

import "context"

// Rule is a safety rule. Zero is none.
type Rule int

// The rules, as in docs/design/replication.md.
const (
	Threshold Rule = iota + 1 // a replica rejects entries below its GC threshold
	Compare                   // replicas are marked only if they hold the same entries
	Outrank                   // a key that is missing under a mark outranks older entries
	Persist                   // marks survive a restart
	Discard                   // a replica discards obsolete entries before it takes over a mark
	Inherit                   // a replica that has synced a partition takes over the marks of its sources
)

type contextKey struct{}

// Disable returns a context with which node.New creates a node that ignores a rule.
func Disable(ctx context.Context, rule Rule) context.Context {
	return context.WithValue(ctx, contextKey{}, rule)
}

// Disabled returns the rule that ctx disables.
func Disabled(ctx context.Context) Rule {
	rule, _ := ctx.Value(contextKey{}).(Rule)
	return rule
}
