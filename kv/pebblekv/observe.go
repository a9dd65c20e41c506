package pebblekv

import "github.com/thunderdb/thunderdb/kv"

var _ kv.Observable = (*Store)(nil)

// Observe implements [kv.Observable].
func (s *Store) Observe(o kv.Observer) { s.cfg.observer.Store(&o) }

// observation is what the observer has been told about one batch.
type observation struct {
	partitions []int // the partitions that were passed to Observer.Begin
	committed  bool
}

// notify tells the observer that the batch replaces old with now. Either may be nil.
func (w *work) notify(partition int, old *head, now *kv.Entry) {
	o := w.observer.Load()
	if o == nil {
		return
	}
	if begun := w.observed.partitions; len(begun) == 0 || begun[len(begun)-1] != partition {
		w.observed.partitions = append(begun, partition)
		(*o).Begin(partition)
	}
	if old != nil && !old.Deleted {
		(*o).Changed(old.Key, old.Version, old.Expires, -1)
	}
	if now != nil && !now.Deleted {
		(*o).Changed(now.Key, now.Version, now.Expires, 1)
	}
}

// notifyEnd reports the outcome of the batch.
func (w *work) notifyEnd() {
	for _, p := range w.observed.partitions {
		(*w.observer.Load()).End(p, w.observed.committed)
	}
	w.observed = observation{partitions: w.observed.partitions[:0]}
}

// notifyReopened reports that writes which were not synced may be gone.
func (c *config) notifyReopened() {
	if c.observer.Load() != nil {
		c.notifyUnknown(c.allPartitions())
	}
}

// notifyUnknown tells the observer that the partitions may have changed without calls to Changed.
func (c *config) notifyUnknown(partitions []int) {
	if o := c.observer.Load(); o != nil {
		for _, p := range partitions {
			(*o).Begin(p)
			(*o).End(p, false)
		}
	}
}
