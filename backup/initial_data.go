package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/network/backupproto"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
)

// ErrInitialData is the error for restoring another cluster's backup over the keys of serve --data. Those would hide the
// backup's newer values. Even with [Overwrite], keys that had been deleted before the backup would exist again.
var ErrInitialData = errors.New("the backup is of another cluster, and would be mixed with this cluster's initial data (serve --data)")

const initialDataAdvice = "Nothing was restored. Remove --data from all nodes, start them with empty stores, and restore again. " +
	"To keep this cluster, first delete its keys in the part that you restore"

// checkInitialData returns ErrInitialData if a restore may mix the backup with initial data. Otherwise it returns what to
// tell the cluster, so that the keys of an interrupted restore are not taken for initial data.
func (b *Backup) checkInitialData(ctx context.Context, db *client.Client, prefix string, mode Mode) (backupproto.Restore, error) {
	if mode == Overwrite && b.onlyKeys != nil { // The result does not depend on what the cluster has.
		return backupproto.RestoreBeside, nil
	}
	cluster, err := db.Cluster(ctx)
	if err != nil || !cluster.InitialData || clusterIDOf(cluster.Name) == b.ClusterID() {
		return backupproto.RestoreBeside, err
	}
	isLoading := slices.ContainsFunc(cluster.Problems, func(p client.Fault) bool { return p.Kind == problemkind.DataLoading })
	if isLoading {
		return "", fmt.Errorf("%w, which is being loaded.\n%s", ErrInitialData, initialDataAdvice)
	}
	key, found, err := b.findSelectedKey(ctx, db, prefix)
	if err != nil {
		return "", fmt.Errorf("%w, unless that is gone: %w.\n%s", ErrInitialData, err, initialDataAdvice)
	}
	if found {
		return "", fmt.Errorf("%w; for example, the key %q exists.\n%s", ErrInitialData, key, initialDataAdvice)
	}
	if prefix == "" && b.onlyDB == nil && b.onlyKeys == nil && b.onlyPrefixes == nil {
		return backupproto.RestoreInstead, nil
	}
	return backupproto.RestoreBeside, nil
}

// findSelectedKey looks for a key of the cluster that the view selects under a prefix.
func (b *Backup) findSelectedKey(ctx context.Context, db *client.Client, prefix string) (key string, found bool, err error) {
	prefixes := []string{prefix}
	if prefix == "" && len(b.onlyPrefixes) > 0 {
		prefixes = b.onlyPrefixes[0]
	}
	for _, prefix := range prefixes {
		for r, err := range db.Export(ctx, prefix) {
			if err != nil {
				return "", false, err
			}
			if key := r.RawKey(); key != LeaseKey && b.selects(namespace.ID(r.DB), []byte(key)) {
				return key, true, nil
			}
		}
	}
	return "", false, nil
}
