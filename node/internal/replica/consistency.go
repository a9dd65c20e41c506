package replica

import (
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// unticketedFor is how long a replica expects further writes at another consistency level after it has seen one.
const unticketedFor = time.Hour

// noteConsistency records whether any of the writes asks for another number of replicas than the default.
func (r *Replica) noteConsistency(ops []kv.Op) {
	for i := range ops {
		if ops[i].Need != 0 {
			r.unticketedAt.Store(new(time.Now()))
			return
		}
	}
}

// HasUnticketedWriters reports whether clients have recently written at another consistency level than the default.
func (r *Replica) HasUnticketedWriters() bool {
	at := r.unticketedAt.Load()
	return at != nil && time.Since(*at) < unticketedFor
}
