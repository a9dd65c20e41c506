package antientropy

import "time"

// Last returns the start of the latest round that found all replicas identical.
//
// Deprecated: Use the Alike field of [Repairer.Stats].
func (r *Repairer) Last() time.Time { return r.Stats().Alike }
