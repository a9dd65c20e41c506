package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/drop"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/topology"
)

// This file saves which node a store belongs to, its storage ID, and its feature levels.

// ErrForeignStore is documented in package node.
var ErrForeignStore = errors.New("the store belongs to another node")

// Identity is the saved record.
type Identity struct {
	Format  int    `json:"format"`
	Node    string `json:"node"`
	Storage uint64 `json:"storage"`
	// Required and Enabled are as in membership.Levels.
	Required feature.Level `json:"required,omitempty"`
	Enabled  feature.Level `json:"enabled,omitempty"`
}

const (
	identityName   = "identity" // in the store's metadata
	identityFormat = 1
	// downgradeGuard follows the saved node name once a feature level is required. Releases up
	// to 5c5d0bd check nothing but that name, so this makes them exit and print the reason.
	downgradeGuard = " (this store needs a newer version of ThunderDB; do not empty it)"
)

// load returns feature.ErrTooNew for a store that a newer build has upgraded.
func load(ctx context.Context, meta kv.Metadata) (id Identity, found bool, err error) {
	if meta == nil {
		return id, false, nil
	}
	found, err = kv.LoadJSON(ctx, meta, identityName, "the storage identity", &id)
	id.Node = strings.TrimSuffix(id.Node, downgradeGuard)
	if id.Required > feature.Supported {
		err = fmt.Errorf("%w: the store is at feature level %d, and this build supports %d (see docs/operate/upgrade.md)",
			feature.ErrTooNew, id.Required, feature.Supported)
	}
	return id, found, cmp.Or(feature.CheckFormat(id.Format, identityFormat), err)
}

// SavedName returns the name of the node that a store belongs to, or "" if it has none yet.
func SavedName(ctx context.Context, meta kv.Metadata) (string, error) {
	id, _, err := load(ctx, meta)
	return id.Node, err
}

// NewNegotiator returns a negotiator whose levels are saved with the store's identity.
func NewNegotiator(ctx context.Context, meta kv.Metadata, cfg member.NegotiatorConfig) (*member.Negotiator, error) {
	id, _, err := load(ctx, meta)
	if err != nil {
		return nil, err
	}
	cfg.Save = func(ctx context.Context, levels membership.Levels) error {
		if meta == nil {
			return nil
		}
		id.Required = levels.Required
		id.Enabled = levels.Enabled
		return saveIdentity(ctx, meta, id)
	}
	saved := membership.Levels{Supported: feature.Supported, Required: id.Required, Enabled: id.Enabled}
	if cfg.Hold && meta != nil {
		saved.Held = id.Enabled > 0 || topology.SavedCluster(ctx, meta) != ""
	}
	return member.NewNegotiator(cfg, saved)
}

// OpenIdentity returns the store's storage ID, and assigns one to a new store. A store without metadata gets a
// new ID each time. Another node's store is ErrForeignStore, because its entries may be stale.
func OpenIdentity(ctx context.Context, meta kv.Metadata, name string) (uint64, error) {
	fresh := Identity{Node: name, Storage: rand.Uint64()}
	if meta == nil {
		return fresh.Storage, nil
	}
	known, found, err := load(ctx, meta)
	switch {
	case err != nil:
		return 0, err
	case !found:
		return fresh.Storage, saveIdentity(ctx, meta, fresh)
	}
	if known.Node != name {
		return 0, fmt.Errorf("%w: it belongs to %q, and this is %q; start the node under that name, or give it a store of its own",
			ErrForeignStore, known.Node, name)
	}
	return known.Storage, nil
}

// renewIdentity gives a store that has an identity a new storage ID.
func renewIdentity(ctx context.Context, meta kv.Metadata) (uint64, error) {
	id, _, err := load(ctx, meta)
	if err != nil {
		return 0, err
	}
	id.Storage = rand.Uint64()
	return id.Storage, saveIdentity(ctx, meta, id)
}

// saveIdentity replaces the store's identity.
func saveIdentity(ctx context.Context, meta kv.Metadata, id Identity) error {
	id.Format = identityFormat
	if id.Required > 0 {
		id.Node += downgradeGuard
	}
	return kv.SaveJSON(ctx, meta, identityName, "the storage identity", id)
}

// ResetStore deletes the store's entries and cluster state, and gives it a new storage ID.
func ResetStore(ctx context.Context, store kv.Store, name string, partitions int) error {
	partitions = cmp.Or(partitions, kv.DefaultPartitions)
	if err := empty(ctx, store, partitions); err != nil {
		return fmt.Errorf("empty the store: %w", err)
	}
	meta, ok := store.(kv.Metadata)
	if !ok {
		return nil
	}
	if err := replica.Reset(ctx, meta); err != nil {
		return fmt.Errorf("empty the store: %w", err)
	}
	return saveIdentity(ctx, meta, Identity{Node: name, Storage: rand.Uint64()})
}

const (
	// isolationPatience is how long ResetStore waits for a store to cut out damage that it has just found.
	isolationPatience = time.Minute
	isolationPoll     = 250 * time.Millisecond
)

// empty deletes all entries, and reopens the damaged partitions: a store without entries has none to repair.
func empty(ctx context.Context, store kv.Store, partitions int) error {
	control := damage.Of(store)
	if control == nil {
		return drop.EmptyAll(ctx, store, partitions)
	}
	for began := time.Now(); ; {
		emptied, epoch := control.Gate().Emptied()
		err := drop.EmptyAll(damage.Repairing(ctx), store, partitions)
		if err == nil {
			err = control.Repaired(emptied, epoch)
		}
		if closed := control.Gate().Closed(); err == nil && len(closed) > 0 {
			err = control.Gate().Check(ctx, closed[0])
		}
		mayPass := errors.Is(err, damage.ErrPartition) && time.Since(began) < isolationPatience
		if !mayPass || !sleep.For(ctx, isolationPoll) {
			return err
		}
	}
}
