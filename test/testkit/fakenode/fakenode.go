// Package fakenode has the base of the fake nodes that tests put below a service.
package fakenode

import (
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// Base has the methods of service.Node that few tests care about. A fake embeds it, and adds Do, DoAll, List and
// Engines.
type Base struct{}

// Count has no counts, so the service lists the keys.
func (Base) Count(context.Context) ([]node.KeyCount, error) { return nil, node.ErrCounting }

// CountSlots has no counts either.
func (Base) CountSlots(context.Context, keyhash.SlotRange) (node.KeyCount, error) {
	return node.KeyCount{}, node.ErrCounting
}

// Flush fails.
func (Base) Flush(context.Context, int) error { return errors.ErrUnsupported }

// Publish reaches no subscriber.
func (Base) Publish(_ context.Context, messages []kv.Op) []int { return make([]int, len(messages)) }

// PinTombstones pins nothing.
func (Base) PinTombstones() (since int64, release func()) { return 0, func() {} }

// Isolated returns false.
func (Base) Isolated() bool { return false }

// CheckFeature accepts every level.
func (Base) CheckFeature(feature.Level, string) error { return nil }
