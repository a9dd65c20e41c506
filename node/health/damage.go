package health

import (
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
)

// Damage is what a node reports about the files of its store.
type Damage struct {
	// Partitions lists, in ascending order, the partitions on which the node does not vote.
	Partitions []int `json:"partitions,omitempty"`
	// Incidents lists the open incidents and the most recent others, oldest first.
	Incidents []damage.Incident `json:"incidents,omitempty"`
	// Found counts all incidents in the life of the store.
	Found int64 `json:"found,omitempty"`
	// Hindrance is why the last attempt to repair Partitions has failed, or "".
	Hindrance string `json:"hindrance,omitempty"`
	// Stalled is how long their repair has made no progress.
	Stalled time.Duration `json:"stalled,omitempty"`
	// Scrubbed is when the store last finished verifying its files, or zero.
	Scrubbed time.Time `json:"scrubbed,omitzero"`
}

// File returns the file of the newest open incident, or "". d may be nil.
func (d *Damage) File() string {
	if d == nil {
		return ""
	}
	for _, incident := range slices.Backward(d.Incidents) {
		if incident.Repaired.IsZero() {
			return incident.File
		}
	}
	return ""
}
