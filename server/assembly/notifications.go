package assembly

import "github.com/thunderdb/thunderdb/service/watch/notify"

// attachNotifications connects a bus to the node, after the transaction layer.
func (p *Process) attachNotifications(bus *notify.Bus) {
	bus.Attach(p.Node.AttachNotifications(bus))
	flags, _ := notify.ParseFlags(p.cfg.Redis.NotifyKeyspaceEvents) // An invalid value selects no events.
	bus.PresumeInterest(notify.Startup{Default: flags, Serves: p.runsOperations, DoAll: p.Substrate.DoAll})
}
