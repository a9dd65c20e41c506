package timelimit

import (
	"context"
	"errors"
	"time"
)

// ErrOverdue is the cause of a read's failure if its replica has exceeded the limit of [WithPatience].
var ErrOverdue = errors.New("its store has not answered in time")

type patienceKey struct{}

// WithPatience limits how long each read under the context waits for one replica, while no large reply arrives from it. Unlike a
// deadline, it lets a large reply take as long as it needs, and applies to concurrent reads separately.
func WithPatience(parent context.Context, patience time.Duration) context.Context {
	return context.WithValue(parent, patienceKey{}, patience)
}

// Patience returns the limit of [WithPatience], or 0 if ctx has none.
func Patience(ctx context.Context) time.Duration {
	patience, _ := ctx.Value(patienceKey{}).(time.Duration)
	return patience
}
