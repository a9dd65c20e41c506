package maintenance

import (
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/recent"
)

// Each wrapper of a replica forwards Recent; see [recent.SideOf]. Otherwise its partitions would always be walked.
var (
	_ recent.Replica = (*target)(nil)
	_ recent.Replica = paced{}
	_ recent.Replica = receiver{}
	_ recent.Replica = measured{}
	_ recent.Replica = filtered{}
)

func (t *target) Recent() recent.Side { return recent.SideOf(t.Replica) }

func (p paced) Recent() recent.Side { return recent.SideOf(p.Replica) }

func (r receiver) Recent() recent.Side { return recent.SideOf(r.Replica) }

func (m measured) Recent() recent.Side { return recent.SideOf(m.Replica) }

func (f filtered) Recent() recent.Side {
	return recent.SideOf(f.Replica).Filtered(func(page []kv.Entry, partition int) []kv.Entry {
		return f.filter(page, partition, false)
	})
}
