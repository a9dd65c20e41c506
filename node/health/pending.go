package health

import (
	"fmt"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// settings returns the members with the weights and zones that they run with, and with those that the next ring
// would give them. Both are in the order of the ring's members.
func (v *View) settings() (wanted, effective []ring.Member) {
	record := v.State.Ring.Record()
	for _, m := range record.Members {
		seen, known := v.Pool.Find(m.Name)
		if known && seen.Status != membership.Down && seen.Storage == m.Storage {
			m.Weight = max(1, seen.Weight)
			m.Zone = seen.Zone
		}
		wanted = append(wanted, m)
	}
	return wanted, ringrules.EffectiveZones(v.State.Ring, wanted, record.Replicas)
}

// Pending returns the members that run with another weight or zone than the ring has. It omits a zone that
// takes effect only when more members have one.
func (v *View) Pending() (names []string) {
	_, effective := v.settings()
	for i, m := range v.State.Ring.Members() {
		if effective[i] != m {
			names = append(names, m.Name)
		}
	}
	return names
}

// deferredZones warns of the zones that take effect only when more members have one.
func (v *View) deferredZones() []Problem {
	var deferred, without []string
	wanted, effective := v.settings()
	for i, m := range wanted {
		switch {
		case m.Zone == "":
			without = append(without, m.Name)
		case m.Zone != effective[i].Zone:
			deferred = append(deferred, m.Name)
		}
	}
	if len(deferred) == 0 {
		return nil
	}
	return []Problem{{
		Kind: problemkind.ZoneDeferred, State: OK, Warning: "zone",
		What:   fmt.Sprintf("the --zone of %s is not in effect, because the data would be spread unevenly while other members have no zone", list(deferred)),
		Advice: remedy.Manual(remedy.ChangeSettings, fmt.Sprintf("Restart %s with --zone.", list(without)), without...),
	}}
}
