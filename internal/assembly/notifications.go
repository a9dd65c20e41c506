package assembly

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/internal/watch/notify"
	"github.com/thunderdb/thunderdb/membership"
)

// attachNotifications connects a bus to the node, after the transaction layer.
func (p *Process) attachNotifications(bus *notify.Bus) {
	bus.Attach(p.Node.AttachNotifications(bus))
	flags, _ := notify.ParseFlags(p.cfg.Redis.NotifyKeyspaceEvents) // An invalid value selects no events.
	bus.PresumeInterest(notify.Startup{Default: flags, Enabled: p.clusterHasEvents, Serves: p.Node.Serves, DoAll: p.Substrate.DoAll})
}

// clusterHasEvents asks gossip, because a node with an empty store serves writes before it has saved its own level.
func (p *Process) clusterHasEvents() bool {
	return slices.ContainsFunc(p.pool.View().Nodes(), func(n membership.Node) bool {
		return n.Levels.Enabled >= feature.Notifications
	})
}
