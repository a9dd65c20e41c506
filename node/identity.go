package node

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/upgrade"
	"github.com/thunderdb/thunderdb/node/replica"
)

// identityName is what a storage identity is saved under.
const identityName = "identity"

// identity is what a store remembers of the node whose entries it holds.
type identity struct {
	Format  int    `json:"format"`
	Node    string `json:"node"`
	Storage uint64 `json:"storage"`
	// Required and Enabled are as in membership.Levels.
	Required feature.Level `json:"required,omitempty"`
	Enabled  feature.Level `json:"enabled,omitempty"`
}

const (
	identityFormat = 1
	// downgradeGuard follows the saved node name once a feature level is required. Releases up
	// to 5c5d0bd check nothing but that name, so this makes them exit and print the reason.
	downgradeGuard = " (this store needs a newer version of ThunderDB; do not empty it)"
)

// loadIdentity returns feature.ErrTooNew for a store that a newer build has upgraded.
func loadIdentity(ctx context.Context, meta kv.Metadata) (id identity, found bool, err error) {
	if meta == nil {
		return id, false, nil
	}
	found, err = kv.LoadJSON(ctx, meta, identityName, "the storage identity", &id)
	id.Node = strings.TrimSuffix(id.Node, downgradeGuard)
	if id.Required > feature.Supported {
		err = fmt.Errorf("%w: the store is at feature level %d, and this build supports %d (see docs/upgrading.md)",
			feature.ErrTooNew, id.Required, feature.Supported)
	}
	return id, found, cmp.Or(feature.CheckFormat(id.Format, identityFormat), err)
}

// newNegotiator returns a negotiator whose levels are saved with the store's identity.
func newNegotiator(ctx context.Context, meta kv.Metadata, cfg upgrade.Config) (*upgrade.Negotiator, error) {
	id, _, err := loadIdentity(ctx, meta)
	if err != nil {
		return nil, err
	}
	cfg.Save = func(ctx context.Context, levels membership.Levels) error {
		if meta == nil {
			return nil
		}
		id.Required, id.Enabled = levels.Required, levels.Enabled
		return saveIdentity(ctx, meta, id)
	}
	return upgrade.New(cfg, membership.Levels{Supported: feature.Supported, Required: id.Required, Enabled: id.Enabled})
}

// storageIdentity returns the number that stands for this store in the stamps
// of its node's writes: the one that it remembers, or, where it is new, one
// that it shall. A store that remembers nothing has a new one each time. The
// error is ErrForeignStore where the store is another node's: with its entries
// this node would serve what that one has long replaced.
func storageIdentity(ctx context.Context, meta kv.Metadata, name string) (uint64, error) {
	fresh := identity{Node: name, Storage: rand.Uint64()}
	if meta == nil {
		return fresh.Storage, nil
	}
	known, found, err := loadIdentity(ctx, meta)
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

func saveIdentity(ctx context.Context, meta kv.Metadata, id identity) error {
	id.Format = identityFormat
	if id.Required > 0 {
		id.Node += downgradeGuard
	}
	return kv.SaveJSON(ctx, meta, identityName, "the storage identity", id)
}

// Reset makes a store be another than it was: its entries and what it knows of
// the cluster are gone, and the node that is started over it next has a new
// storage identity. It is for a store whose identity was taken out of the ring,
// which never takes part again.
func Reset(ctx context.Context, store kv.Store, name string, partitions int) error {
	if partitions == 0 {
		partitions = kv.DefaultPartitions
	}
	if err := kv.EmptyAll(ctx, store, partitions); err != nil {
		return fmt.Errorf("empty the store: %w", err)
	}
	meta, ok := store.(kv.Metadata)
	if !ok {
		return nil
	}
	if err := replica.Reset(ctx, meta); err != nil {
		return fmt.Errorf("empty the store: %w", err)
	}
	return saveIdentity(ctx, meta, identity{Node: name, Storage: rand.Uint64()})
}

// CheckFeature returns nil if the cluster has enabled a feature level. Otherwise it returns
// ErrNotReady, or an error that names the operation (what) and the members to upgrade.
func (n *Node) CheckFeature(level uint32, what string) error {
	if n.levels.Enabled(level) {
		return nil
	}
	if _, err := n.state(); err != nil {
		return err
	}
	return n.levels.Check(level, what)
}
