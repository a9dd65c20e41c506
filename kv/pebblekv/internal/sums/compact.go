package sums

const (
	// summaryBytes is about the size of an encoded summary with one database.
	summaryBytes = 160
	// The journal is long at minJournal bytes plus journalPerSummary for each partition in use. That is 2.1 MiB for
	// 4,096 partitions.
	minJournal        = 256 << 10
	journalPerSummary = 3 * summaryBytes
	// recordBytes is about the largest record that Compact writes.
	recordBytes = 64 << 10
)

func (s *state) isLong() bool {
	return s.journalBytes >= minJournal+journalPerSummary*len(s.summaries)
}

// Grown returns a channel that receives when the journal may have become long.
func (b *Book) Grown() <-chan struct{} { return b.long }

// IsLong reports whether the journal is due for Compact.
func (b *Book) IsLong() bool {
	b.lockState()
	defer b.mu.Unlock()
	return b.state.isLong()
}

// Compact replaces the journal with the current summaries. Its records only repeat what the earlier
// ones add up to, so a crash may keep any of them. It first asks admit for the disk space.
func (b *Book) Compact(admit func(bytes int) error) error {
	b.saving.Lock()
	defer b.saving.Unlock()
	b.lockState()
	size := summaryBytes * len(b.state.summaries)
	b.mu.Unlock()
	if err := admit(size); err != nil {
		return err
	}
	var records []Record
	var first uint64
	var replaced int
	b.Paused(func() {
		b.lockState()
		defer b.mu.Unlock()
		records = b.state.encode()
		first = b.reserve(len(records))
		replaced = b.state.journalBytes
	})
	for i := range records {
		if err := b.save(first+uint64(i), &records[i]); err != nil {
			return err
		}
		replaced -= len(records[i].data)
	}
	batch := b.db.NewBatch()
	if err := batch.DeleteRange(b.appendKey(nil, b.first), b.appendKey(nil, first), nil); err != nil {
		return err
	}
	if err := b.commit(batch); err != nil {
		return err
	}
	b.first = first
	b.lockState()
	defer b.mu.Unlock()
	b.state.journalBytes -= replaced
	return nil
}

// reserve returns the first of some consecutive sequence numbers.
func (b *Book) reserve(count int) uint64 { return b.next.Add(uint64(count)) - uint64(count) }

// save writes a record under a number that was reserved while the writers were paused. Later batches may reach
// the disk first, but are replayed after it.
func (b *Book) save(sequence uint64, r *Record) error {
	batch := b.db.NewBatch()
	if err := batch.Set(b.appendKey(nil, sequence), r.data, nil); err != nil {
		return err
	}
	return b.commit(batch)
}

// encode returns records from which replay restores the state.
func (s *state) encode() (records []Record) {
	var r Record
	r.SetPosition(s.position)
	if s.complete {
		r.MarkComplete()
	}
	for partition, held := range s.summaries {
		if s.complete && held.Entries == 0 {
			continue
		}
		if len(r.data) >= recordBytes {
			records = append(records, r)
			r = Record{}
		}
		r.set(partition, held)
	}
	return append(records, r)
}
