package server

import (
	"context"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
)

// errOnlyCopy stops a node whose store may have lost writes that no other node can restore.
var errOnlyCopy = errors.New("acknowledged writes may be missing, and no other node is known to have a replica")

// openOrSetAside opens the store. If a disk store cannot be trusted, and other nodes can rebuild it, it sets its files
// aside. The node then starts in quarantine.
func (i *instance) openOrSetAside(ctx context.Context) (nodeStore, error) {
	store, err := i.openBackend(ctx, &i.Store)
	var loss *damage.LossError
	if i.Store.kind() != storeDisk || !errors.As(err, &loss) {
		return store, err
	}
	// An earlier release has not recorded whether there are replicas. A wrong guess costs nothing: the quarantine
	// keeps the files until a healthy majority has admitted the node.
	probablyReplicated := loss.Replication == damage.UnknownReplication && len(i.join.Seeds) > 0
	if loss.Replication != damage.Replicated && !probablyReplicated {
		return nil, i.Store.fault(fmt.Errorf("%w: %w. No file was deleted. "+
			"Start the node with %s, and run `thunderdb recover` if `thunderdb status` asks for it, to continue with what is readable. "+
			"Or start it with an empty directory and restore a backup", loss, errOnlyCopy, i.setting("Store.Salvage")), i.setting)
	}
	settingAside := i.Store
	settingAside.Salvage = true
	return i.openBackend(ctx, &settingAside)
}
