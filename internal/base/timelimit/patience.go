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

// Patience is how much longer one read may wait. It counts the short intervals that the reader has waited, instead of
// elapsed time, so that a pause of this process is not blamed on a replica. The zero value has no limit.
type Patience struct {
	limit  time.Duration
	waited time.Duration
}

// PatienceOf returns the patience of a read that starts under ctx; see [WithPatience].
func PatienceOf(ctx context.Context) Patience {
	limit, _ := ctx.Value(patienceKey{}).(time.Duration)
	return Patience{limit: limit}
}

// IsLimited reports whether the patience can run out.
func (p *Patience) IsLimited() bool { return p.limit > 0 }

// Extend raises the limit, if there is one.
func (p *Patience) Extend(by time.Duration) {
	if p.IsLimited() {
		p.limit += by
	}
}

// Restart forgets the waits so far.
func (p *Patience) Restart() { p.waited = 0 }

// Spend counts a wait by the interval of its timer, however late that has fired. It reports whether the patience has run out.
func (p *Patience) Spend(interval time.Duration) (exhausted bool) {
	p.waited += interval
	return p.IsLimited() && p.waited >= p.limit
}
