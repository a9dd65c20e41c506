package witness

import "time"

// rollback is the saved record of the last rollback that was found.
type rollback struct {
	Storage   uint64    `json:"storage,string"`
	Witness   string    `json:"witness"`
	Firsthand bool      `json:"firsthand,omitempty"`
	Era       uint64    `json:"era,omitempty"` // It is the highest era that a peer has quoted.
	Found     time.Time `json:"found"`
	Accepted  time.Time `json:"accepted,omitzero"`
}

// stops reports whether the store must not serve under a storage ID. r may be nil.
func (r *rollback) stops(storage uint64) bool {
	return r != nil && r.Storage == storage && r.Accepted.IsZero()
}

// Report describes the last rollback of a store. It has ages instead of times, so that clock skew does not matter.
type Report struct {
	// Storage is the ID that the store had then.
	Storage uint64 `json:"storage,string"`
	// Witness names a member that had seen a later state.
	Witness string `json:"witness"`
	// Firsthand says that this member had been running since then, so it was not restored too.
	Firsthand bool          `json:"firsthand,omitempty"`
	FoundAgo  time.Duration `json:"found_ago"`
	// Accepted says that the node has continued on the copy under the same ID.
	Accepted    bool          `json:"accepted,omitempty"`
	AcceptedAgo time.Duration `json:"accepted_ago,omitempty"`
}

// Report returns the last rollback, or nil.
func (w *Witness) Report() *Report {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	r := w.record.Rollback
	if r == nil {
		return nil
	}
	now := time.Now()
	report := &Report{Storage: r.Storage, Witness: r.Witness, Firsthand: r.Firsthand, FoundAgo: now.Sub(r.Found)}
	if !r.Accepted.IsZero() {
		report.Accepted = true
		report.AcceptedAgo = now.Sub(r.Accepted)
	}
	return report
}

// noteRollback handles a note that quotes a lost position. The caller holds w.mu.
func (w *Witness) noteRollback(peer string, n note) {
	stopped := w.Err() != nil
	if !stopped {
		w.record.Rollback = &rollback{Storage: w.cfg.Storage, Witness: peer, Found: time.Now()}
	}
	r := w.record.Rollback
	r.Era = max(r.Era, n.yours.era)
	if n.firsthand {
		r.Witness = peer
		r.Firsthand = true
	}
	if stopped {
		return
	}
	if w.cfg.Ring.Replicated() {
		close(w.found)
		return
	}
	w.cfg.Logger.Warn("the store is an old copy, and there are no other replicas: continuing without the later writes", "witness", peer)
	w.beginEra()
}

// beginEra accepts everything that the store has lost. The caller holds w.mu.
func (w *Witness) beginEra() {
	now := time.Now()
	known := w.record.History.Era
	if r := w.record.Rollback; r != nil {
		known = max(known, r.Era)
		if r.stops(w.cfg.Storage) {
			r.Accepted = now
		}
	}
	// The time exceeds the eras that the store has lost and no peer has quoted yet.
	w.record.History = history{Era: max(known+1, uint64(max(0, now.UnixMilli())))}
	w.announced = position{}
}
