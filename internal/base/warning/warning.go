// Package warning passes the problems that do not fail an operation to its caller, through a context.
package warning

import (
	"context"
	"slices"
	"sync"
)

// List collects distinct warnings. Its zero value is empty, and it is safe for concurrent use.
type List struct {
	mu    sync.Mutex // guards texts
	texts []string
}

type contextKey struct{}

// Attach returns a context whose warnings are added to the list.
func (l *List) Attach(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, l)
}

// All returns the warnings in the order in which they were added.
func (l *List) All() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.texts)
}

// Add adds a warning to the list of a context, if it has one.
func Add(ctx context.Context, text string) {
	l, ok := ctx.Value(contextKey{}).(*List)
	if !ok {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(l.texts, text) {
		l.texts = append(l.texts, text)
	}
}
