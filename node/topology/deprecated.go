package topology

import (
	"context"
	"time"
)

// Numbers is the former name of [Progress].
//
// Deprecated: Use [Progress].
type Numbers = Progress

// Seal is the former name of [Keeper.Fence].
//
// Deprecated: Use [Keeper.Fence].
func (k *Keeper) Seal(ctx context.Context, v uint64) error { return k.Fence(ctx, v) }

// MemberName returns the name of the member at an index of s.Ring.
//
// Deprecated: Use s.Ring.Members()[index].Name.
func (s *State) MemberName(index int) string { return s.Ring.Members()[index].Name }

// tick returns the retry interval, which the deprecated Config.Tick overrides.
func (c *Config) tick() time.Duration {
	if c.Tick > 0 {
		return c.Tick
	}
	return tick
}
