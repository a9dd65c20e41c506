package top

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/vocab/backlog"
)

// A node is overloaded if it has fallen behind in minBehind of the last overloadSeconds seconds. A short queue
// is not enough, because any benchmark or batch job causes one.
const (
	minBehind       = 2
	overloadSeconds = 4
	longQueueWait   = time.Second
)

// shed returns the total of the requests that were refused or dropped.
func (r *reading) shed() uint64 { return r.gate.Refused + r.gate.Abandoned + r.turnedAway }

// fellBehind reports whether clients have suffered from the load since the previous reading.
func (r *reading) fellBehind(previous *reading) bool {
	if r.turnedAway > previous.turnedAway || r.gate.DelaysConnections {
		return true
	}
	suffered := r.gate.Wait >= timelimit.Of(longQueueWait) || r.shed() > previous.shed()
	return suffered && r.gate.Overloaded // Requests also queue during an outage.
}

// overloadOf evaluates one or more readings, oldest first. It returns nil if they show no overload.
func overloadOf(readings []reading) *backlog.Report {
	readings = readings[max(0, len(readings)-overloadSeconds-1):]
	var report backlog.Report
	behind := 0
	for i := 1; i < len(readings); i++ {
		r := &readings[i]
		report.Waiting = max(report.Waiting, r.gate.Waiting)
		report.Wait = max(report.Wait, r.gate.Wait)
		if r.fellBehind(&readings[i-1]) {
			behind++
		}
	}
	if behind < minBehind {
		return nil
	}
	first := &readings[0]
	last := &readings[len(readings)-1]
	report.Shed = float64(last.shed()-first.shed()) / max(1, last.at.Sub(first.at).Seconds())
	return &report
}

// Overload returns nil unless the node is overloaded.
func (m *Monitor) Overload() *backlog.Report {
	m.mu.Lock()
	defer m.mu.Unlock()
	return overloadOf(m.readings)
}

func (m *Monitor) logOverload() {
	if report := m.Overload(); report != nil && m.loggedOverload.Allow("") {
		m.logger.Warn("this node is overloaded; `thunderdb top` shows the commands and clients", "backlog", report.String())
	}
}

// overloadedNodes collects the reports of the nodes that are overloaded.
func overloadedNodes(reports []*report) backlog.Reports {
	overloaded := backlog.Reports{}
	for _, r := range reports {
		if r.Load != nil && r.Load.Overload != nil {
			overloaded[r.Node.Name] = *r.Load.Overload
		}
	}
	return overloaded
}
