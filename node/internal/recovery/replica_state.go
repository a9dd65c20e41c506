package recovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/replica"
)

// replicaState holds the records that [replica.Reset] clears, by name: the marks, GC thresholds and promises.
//
// An old copy gets them back when it resumes. They match its entries, like those of a replica that was down, and without
// its marks it would take deleted keys from an even older copy. That does not hold once the copy has served: its new
// marks could make the writes that it has lost obsolete on the other replicas.
type replicaState map[string][]byte

func readReplicaState(ctx context.Context, meta kv.Metadata) (replicaState, error) {
	dry := dryRun{Metadata: meta, replaced: replicaState{}}
	if err := replica.Reset(ctx, dry); err != nil {
		return nil, fmt.Errorf("read the replica's state: %w", err)
	}
	return dry.replaced, nil
}

func (s replicaState) restore(ctx context.Context, meta kv.Metadata) error {
	for _, name := range slices.Sorted(maps.Keys(s)) {
		if err := meta.SaveMeta(ctx, name, s[name]); err != nil {
			return fmt.Errorf("restore the replica's state: %w", err)
		}
	}
	return nil
}

// dryRun saves nothing, and collects the records that would be replaced.
type dryRun struct {
	kv.Metadata
	replaced replicaState
}

func (d dryRun) SaveMeta(ctx context.Context, name string, _ []byte) error {
	data, err := d.LoadMeta(ctx, name)
	if errors.Is(err, kv.ErrNotFound) {
		return nil
	}
	d.replaced[name] = data
	return err
}
