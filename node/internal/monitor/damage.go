package monitor

import (
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/node/health"
)

// Damage returns the damage to this node's store, or nil if the store detects none.
func (m *Monitor) Damage() *health.Damage {
	control := damage.Of(m.Store)
	if control == nil {
		return nil
	}
	report := control.Report()
	return &health.Damage{
		Partitions: control.Gate().Closed(), Incidents: report.Incidents, Found: report.Found,
		Hindrance: report.Hindrance, Scrubbed: report.Scrubbed,
	}
}
