package retention

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/store/skew"
)

// MaxGrace is the longest that a server keeps tombstones after an export has ended, or by default for a missing replica.
const MaxGrace = 4 * time.Hour

// Durations are the periods of a [Policy]. Servers use [Defaults], and tests shorten them. The first five must
// increase in this order, and be the same on all members.
type Durations struct {
	// Min is the grace period while a member's store is nearly full. Replicas refuse a more recent GC threshold.
	Min time.Duration
	// Short is the grace period while tombstones crowd a member's store.
	Short time.Duration
	// ExportMargin is how far the GC threshold must be behind the start of an export for a later one to build on it.
	// A normal pass before the export stays behind it, and a pass under pressure after the export does not.
	ExportMargin time.Duration
	// Normal is the grace period without holds or pressure.
	Normal time.Duration
	// Max is the grace period during the hold of an export.
	Max time.Duration
	// Watch is the grace period during the hold of a watch, and how long that lasts after the watch was last open.
	Watch time.Duration
	// RestoreHold is how long after its last record a restore counts as running.
	RestoreHold time.Duration
}

// Defaults returns the periods that servers use.
func Defaults() Durations {
	return Durations{
		Min:          skew.MinGrace,
		Short:        skew.CommitLag,
		ExportMargin: 20 * time.Second,
		Normal:       30 * time.Second,
		Max:          MaxGrace,
		Watch:        time.Hour + 2*watchPrecision, // The rest allows for a restart, and for the age of a cursor.
		RestoreHold:  30 * time.Second,
	}
}
