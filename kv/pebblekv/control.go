package pebblekv

import (
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/integrity"
)

var _ damage.ControlSource = (*Store)(nil)

// DamageControl implements [damage.ControlSource].
func (s *Store) DamageControl() damage.Control { return control{s} }

// control is the store's side of the repair of damage.
type control struct{ *Store }

var _ damage.LossControl = control{}

// Gate implements [damage.Control].
func (c control) Gate() *damage.Gate { return c.cfg.gate }

// Report implements [damage.Control].
func (c control) Report() damage.Report {
	scrubbed := c.scrubbed.Load() // Load this first, so that the report includes all damage found by that scrub.
	h := c.incidents.load()
	report := damage.Report{Found: h.Found, Missing: c.missingPath()}
	for _, in := range h.Incidents {
		if in.Rollback != "" {
			continue
		}
		if in.retained() {
			in.Kept = "" // Hide the path, so that the operator is not told to delete files still needed.
		}
		report.Incidents = append(report.Incidents, in.Incident)
	}
	if err := c.cfg.suspects.hindrance.Load(); err != nil && len(h.tableIncidents()) > 0 {
		report.Hindrance = (*err).Error()
	}
	if scrubbed != nil {
		report.Scrubbed = *scrubbed
	}
	return report
}

// Repaired implements [damage.Control].
func (c control) Repaired(partitions []int, epoch uint64) error {
	if len(c.cfg.gate.Unchanged(partitions, epoch)) == 0 {
		return nil
	}
	if err := c.syncEntries(); err != nil {
		return err
	}
	c.incidents.mu.Lock()
	defer c.incidents.mu.Unlock()
	repaired := c.cfg.gate.Unchanged(partitions, epoch)
	slices.Sort(repaired)
	err := c.incidents.updateLocked(func(h *history) {
		for _, in := range h.where(func(in *incident) bool { return in.open() && !in.Whole }) {
			in.extent = in.without(repaired)
			if in.Stage == stageEmptied && len(in.Closed) == 0 {
				c.cfg.end(in)
			}
		}
	})
	if err != nil {
		return err
	}
	c.cfg.gate.Open(repaired)
	return nil
}

// syncEntries makes all entries durable, even if Options.NoSync is set.
func (c control) syncEntries() error {
	return c.useBesideClaims(context.Background(), func(e *engine) error {
		if err := e.writable(); err != nil {
			return err
		}
		if err := e.db.LogData(nil, pebble.Sync); err != nil {
			return e.mapError("sync", err)
		}
		return e.trusted()
	})
}

// Salvage implements [damage.Control].
func (c control) Salvage(ctx context.Context, partitions []int, apply func([]kv.Entry) error) error {
	wanted := slices.Sorted(slices.Values(partitions))
	common := func(in *incident) []int { return in.without(in.without(wanted).Closed).Closed }
	affected := func(in *incident) bool { return in.open() && in.Stage == stageEmptied && len(common(in)) > 0 }
	if err := c.markSalvaged(affected); err != nil {
		return err
	}
	for _, in := range c.incidents.load().where(affected) {
		files := integrity.SalvageFiles{FS: c.cfg.fs, Dir: c.cfg.keptDir(in.Number), Options: readerOptions(), Tables: in.Tables}
		if err := c.cfg.salvageEntries(ctx, files, common(in), apply); err != nil {
			return err
		}
	}
	return nil
}

func (c control) markSalvaged(matches func(*incident) bool) error {
	return c.incidents.update(func(h *history) {
		for _, in := range h.where(matches) {
			in.Salvaged = true
		}
	})
}

// salvageEntries passes the newest readable entry of each key in partitions to apply, and then their waiting claims.
func (c *config) salvageEntries(ctx context.Context, files integrity.SalvageFiles, partitions []int, apply func([]kv.Entry) error) error {
	spans := make([]pebble.KeyRange, len(partitions))
	for i, p := range partitions {
		spans[i] = partitionSpan(p)
	}
	var batch []kv.Entry
	var size int64
	err := files.Read(ctx, spans, func(key []byte, values [][]byte) error {
		entry, found := newestEntry(values)
		if !found {
			return nil
		}
		entry.Key = key[entryHeader:]
		batch = append(batch, entry)
		size += sizeOf(&entry)
		if len(batch) < pieceKeys && size < pieceBytes {
			return nil
		}
		full := batch
		batch = nil
		size = 0
		return apply(full)
	})
	if err == nil && len(batch) > 0 {
		err = apply(batch)
	}
	if err != nil {
		return err
	}
	return c.salvageClaims(ctx, files, partitions, apply)
}

// newestEntry returns the newest valid entry among the encoded values of one key. It compares versions, because
// compactions erase Pebble's sequence numbers in the oldest tables.
func newestEntry(values [][]byte) (newest kv.Entry, found bool) {
	for _, value := range values {
		entry, err := kv.ParseEntry(value)
		if err == nil && (!found || entry.Supersedes(&newest)) {
			newest = entry
			found = true
		}
	}
	return newest, found
}

// SetReplicated implements [damage.LossControl].
func (c control) SetReplicated(replicated bool) error {
	replication := damage.OnlyCopy
	if replicated {
		replication = damage.Replicated
	}
	if c.incidents.load().Replication == replication {
		return nil
	}
	return c.incidents.update(func(h *history) { h.Replication = replication })
}

// Lost implements [damage.LossControl].
func (c control) Lost() <-chan struct{} { return c.lost }

// NeedsQuarantine implements [damage.LossControl].
func (c control) NeedsQuarantine() bool {
	return slices.ContainsFunc(c.incidents.load().wholeIncidents(), func(in *incident) bool { return in.Stage != stageQuarantined })
}

// Quarantined implements [damage.LossControl].
func (c control) Quarantined() error {
	return c.incidents.update(func(h *history) {
		for _, in := range h.wholeIncidents() {
			in.Stage = stageQuarantined
		}
	})
}

// HasSetAside implements [damage.LossControl].
func (c control) HasSetAside() bool { return len(c.incidents.load().wholeIncidents()) > 0 }

// SalvageSetAside implements [damage.LossControl].
func (c control) SalvageSetAside(ctx context.Context, apply func([]kv.Entry) error) error {
	if err := c.markSalvaged(func(in *incident) bool { return in.open() && in.Whole }); err != nil {
		return err
	}
	for _, in := range c.incidents.load().wholeIncidents() {
		files, err := c.cfg.setAsideFiles(in)
		if err != nil {
			return err
		}
		if err := c.cfg.salvageEntries(ctx, files, c.cfg.allPartitions(), apply); err != nil {
			return err
		}
	}
	return c.syncEntries()
}

// ReleaseSetAside implements [damage.LossControl].
func (c control) ReleaseSetAside(redundant bool) error {
	return c.incidents.update(func(h *history) {
		for _, in := range h.wholeIncidents() {
			in.Salvaged = in.Salvaged || !redundant
			c.cfg.end(in)
		}
	})
}
