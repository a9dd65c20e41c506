package member

import (
	"context"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// MaxRefused limits the retries after peer.ErrStale. A rebalance has several steps, and each can cause one.
const MaxRefused = 8

// Refused is peer.ErrStale with its sender: that node knows a newer ring, and has done nothing.
type Refused struct {
	By  string
	Err error
}

func (e *Refused) Error() string { return e.Err.Error() }
func (e *Refused) Unwrap() error { return e.Err }

// Unclear turns any error into peer.ErrUnavailable, which leaves the outcome of a write unknown.
func Unclear(err error) error { return fmt.Errorf("%w: %s", peer.ErrUnavailable, err.Error()) }

// LearnFrom fetches the ring from the sender of err, if that is a [Refused] from another node.
func (me *Self) LearnFrom(ctx context.Context, err error) error {
	refusal, ok := errors.AsType[*Refused](err)
	if !ok || refusal.By == me.Name {
		return nil
	}
	return me.Keeper.Refresh(ctx, refusal.By)
}

// Retry calls try, and after peer.ErrStale fetches the newer ring and calls it again. It returns try's
// error, or peer.ErrUnavailable. held, unless nil, is an acquired state that Retry replaces with the newest.
func (me *Self) Retry(ctx context.Context, held **topology.State, try func() error) error {
	for attempt := 0; ; attempt++ {
		err := try()
		if !errors.Is(err, peer.ErrStale) {
			return err
		}
		if attempt == MaxRefused {
			return fmt.Errorf("the ring changed too often during the request: %w", Unclear(err))
		}
		if held != nil {
			(*held).Release() // adopting a ring may wait for the users of the older one
		}
		err = me.LearnFrom(ctx, err)
		if held != nil {
			*held = me.Keeper.Acquire()
		}
		if err != nil {
			return fmt.Errorf("refresh the ring: %w", Unclear(err))
		}
	}
}
