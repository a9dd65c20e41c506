package pebblekv

import (
	"sync"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
)

// waitingClaim is a claim that is not among Pebble's entries; see claims.go.
type waitingClaim struct {
	// These never change, so they can be read without a lock.
	head
	hidden    *head // the key's entry in Pebble without its value, or nil
	partition int

	record         *claimRecord
	previous, next *waitingClaim // in the list of its partition
}

// newWaitingClaim copies a claim, and the entry that it hides.
func newWaitingClaim(partition int, e *kv.Entry, hidden *head) *waitingClaim {
	own := make([]byte, 0, len(e.Key)+len(e.Value))
	own = append(own, e.Key...)
	own = append(own, e.Value...)
	c := &waitingClaim{head: headOf(e), partition: partition}
	c.Key = own[:len(e.Key):len(e.Key)]
	c.Value = own[len(e.Key):]
	if hidden != nil {
		c.hidden = new(*hidden)
		c.hidden.Key = c.Key
	}
	return c
}

// memoryOf returns about how many bytes a claim takes while it waits.
func memoryOf(e *kv.Entry) int64 {
	const structures = 400
	return int64(structures + 2*len(e.Key) + len(e.Value) + 2*len(e.ContentType))
}

// claimRecord stands for a record in Pebble, from the start of the batch that writes it until its deletion.
type claimRecord struct {
	number uint32
	round  uint64 // the round of upkeep in which it was written
	// uses counts its waiting claims, and its batch until that has ended.
	uses int
}

// claimChanges is what one batch does to the table.
type claimChanges struct {
	record         *claimRecord // It is nil if the batch adds no claim.
	reserved       int64        // the memory for added
	added, removed []*waitingClaim
}

func (c *claimChanges) empty() bool { return c.record == nil && len(c.removed) == 0 }

func (c *claimChanges) reset() {
	clear(c.added)
	clear(c.removed)
	*c = claimChanges{added: c.added[:0], removed: c.removed[:0]}
}

// claimTable holds an engine's waiting claims. It is safe for concurrent use. A key's claim changes only while the key is
// locked. No method but awaitBatches waits for the disk.
type claimTable struct {
	turn     chan struct{} // held while claims are settled, or records are deleted
	recorded chan struct{} // signaled when a record is added
	batches  sync.RWMutex  // held for reading by each batch that adds claims
	memory   atomic.Int64  // the bytes of the claims, including those that batches are adding

	mu          sync.RWMutex // guards what follows, and the lists and records
	byKey       map[string]*waitingClaim
	byPartition map[int]*waitingClaim // the first of each list
	delta       counts                // what settling all claims would add to the ledger
	records     map[uint32]*claimRecord
	// A new record takes the lowest free number. The tombstones of records would otherwise pile up in tables that overlap
	// no others, and so are never compacted. No number below firstFree is free.
	firstFree uint32
	round     uint64
	pauses    int // No record is added while this is positive.
}

func newClaimTable() *claimTable {
	return &claimTable{
		turn: make(chan struct{}, 1), recorded: make(chan struct{}, 1),
		byKey: map[string]*waitingClaim{}, byPartition: map[int]*waitingClaim{}, records: map[uint32]*claimRecord{},
	}
}

// find returns a key's waiting claim, or nil. If there is none, Pebble has every write of the key that has returned.
func (t *claimTable) find(key []byte) *waitingClaim {
	if t.memory.Load() == 0 {
		return nil
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.byKey[string(key)]
}

// admit reports whether a batch may add a claim of a given size, and reserves its memory. The batch must call end.
func (t *claimTable) admit(batch *claimChanges, size, limit int64) bool {
	if t.memory.Load()+size > limit {
		return false
	}
	if batch.record == nil {
		batch.record = t.startRecord()
	}
	if batch.record == nil {
		return false
	}
	batch.reserved += size
	t.memory.Add(size)
	return true
}

// startRecord returns nil during a pause.
func (t *claimTable) startRecord() *claimRecord {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pauses > 0 || !t.batches.TryRLock() {
		return nil
	}
	for t.records[t.firstFree] != nil {
		t.firstFree++
	}
	return t.addRecord(t.firstFree)
}

// startReplay makes batch the changes of a record that an earlier engine has written. The batch must call end.
func (t *claimTable) startReplay(batch *claimChanges, number uint32) {
	t.batches.RLock()
	t.mu.Lock()
	defer t.mu.Unlock()
	batch.record = t.addRecord(number)
}

func (t *claimTable) addRecord(number uint32) *claimRecord {
	r := &claimRecord{number: number, round: t.round, uses: 1}
	t.records[number] = r
	sleep.Wake(t.recorded)
	return r
}

// end finishes a batch, and makes its changes if Pebble has taken it. It calls alongside within the same step, so that a
// reader of the table sees the effects of both or of neither. It returns how much the claims' memory has grown.
func (t *claimTable) end(batch *claimChanges, taken bool, alongside func()) (grown int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	alongside()
	if taken {
		for _, c := range batch.removed {
			t.remove(c)
			grown -= memoryOf(&c.Entry)
		}
		for _, c := range batch.added {
			t.add(c, batch.record)
			grown += memoryOf(&c.Entry)
		}
	}
	t.memory.Add(grown - batch.reserved)
	if batch.record != nil {
		batch.record.uses--
		t.batches.RUnlock()
	}
	batch.reset()
	return grown
}

func (t *claimTable) add(c *waitingClaim, record *claimRecord) {
	t.byKey[string(c.Key)] = c
	t.delta.replace(c.hidden, &c.Entry)
	c.record = record
	record.uses++
	c.next = t.byPartition[c.partition]
	if c.next != nil {
		c.next.previous = c
	}
	t.byPartition[c.partition] = c
}

func (t *claimTable) remove(c *waitingClaim) {
	delete(t.byKey, string(c.Key))
	var change counts
	change.replace(c.hidden, &c.Entry)
	t.delta = t.delta.minus(change)
	c.record.uses--
	if c.next != nil {
		c.next.previous = c.previous
	}
	switch {
	case c.previous != nil:
		c.previous.next = c.next
	case c.next != nil:
		t.byPartition[c.partition] = c.next
	default:
		delete(t.byPartition, c.partition)
	}
}

// pause keeps further batches from adding claims until resume. It reports whether there are records.
func (t *claimTable) pause() (hasRecords bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pauses++
	return len(t.records) > 0
}

func (t *claimTable) resume() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pauses--
}

// awaitBatches waits for the end of the batches that are adding claims.
func (t *claimTable) awaitBatches() {
	t.batches.Lock()
	defer t.batches.Unlock()
}

func (t *claimTable) hasRecords() bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.records) > 0
}

func (t *claimTable) nextRound() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.round++
}

// olderThan returns the keys of the claims that have waited for at least some rounds.
func (t *claimTable) olderThan(rounds uint64) (keys []kv.Entry) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	isOld := func(r *claimRecord) bool { return r.uses > 0 && r.round+rounds <= t.round }
	anyIsOld := false
	for _, r := range t.records {
		anyIsOld = anyIsOld || isOld(r)
	}
	if !anyIsOld {
		return nil
	}
	for _, c := range t.byKey {
		if isOld(c.record) {
			keys = append(keys, kv.Entry{Key: c.Key})
		}
	}
	return keys
}

// unusedRecords returns the numbers of the records whose claims were all replaced or settled.
func (t *claimTable) unusedRecords() (numbers []uint32) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for number, r := range t.records {
		if r.uses == 0 {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// forgetRecords frees the numbers of records that were deleted.
func (t *claimTable) forgetRecords(numbers []uint32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, number := range numbers {
		delete(t.records, number)
		t.firstFree = min(t.firstFree, number)
	}
}
