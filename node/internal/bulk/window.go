package bulk

import (
	"encoding/binary"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
)

// window holds records that are sorted together. It is filled, sorted and then drained by take. The zero
// value is empty. Records are encoded, because a [Record] is larger than most values.
type window struct {
	data  []byte   // the records, each as header, key and entry (see kv.AppendEntry)
	order []uint64 // per record: the partition in the high 32 bits, the offset in data in the low 32
	taken int      // number of records that take has consumed

	oversize int64 // the bytes that its only record has taken from an oversizeLimit, or 0

	spare   []uint64 // scratch space for sort
	touched byte     // keeps the compiler from removing the reads in fetch
}

// Offsets of the fields in a record's header. Numbers are little-endian.
const (
	headLine   = 0
	headNeed   = 8
	headKey    = 16 // length of the key
	headEntry  = 20 // length of the encoded entry
	headCreate = 24
	headSize   = 25
)

// batch holds the records that one call stores. Its slices are reused.
type batch struct {
	ops     []kv.Op // Their keys and values point into a window.
	lines   []int64
	results []kv.Result
	bytes   int // of the keys and values
}

// batchLimits bounds a batch. Its bytes are those of keys and values.
type batchLimits struct {
	records, bytes int
}

func (w *window) empty() bool { return len(w.order) == 0 }

// sizeInWindow returns an upper bound on the encoded size of a record.
func sizeInWindow(r *Record) int {
	return headSize + kv.RankSize + 2*binary.MaxVarintLen64 + len(r.Key) + len(r.ContentType) + len(r.Value)
}

// fits reports whether adding r keeps the window within most bytes. An empty window accepts any record.
func (w *window) fits(r *Record, most int) bool {
	const sorting = 16 // bytes per record in order and spare
	return w.empty() || len(w.data)+sorting*len(w.order)+sizeInWindow(r) <= most
}

// add copies a record that fits. data grows to its full size only once it exceeds a batch, so a small
// load takes little memory.
func (w *window) add(partition int, r *Record, most int) {
	at := len(w.data)
	if size := at + sizeInWindow(r); size > cap(w.data) && size > batchBytes {
		w.data = append(make([]byte, 0, max(size, most)), w.data...)
	}
	w.order = append(w.order, uint64(partition)<<32|uint64(at))
	w.data = append(append(w.data, make([]byte, headSize)...), r.Key...)
	entry := len(w.data)
	w.data = kv.AppendEntry(w.data, &kv.Entry{Value: r.Value, Version: r.Version, Expires: r.Expires, ContentType: r.ContentType})
	head := w.data[at:]
	binary.LittleEndian.PutUint64(head[headLine:], uint64(r.Line))
	binary.LittleEndian.PutUint64(head[headNeed:], uint64(r.Need))
	binary.LittleEndian.PutUint32(head[headKey:], uint32(len(r.Key)))
	binary.LittleEndian.PutUint32(head[headEntry:], uint32(len(w.data)-entry))
	if r.Create {
		head[headCreate] = 1
	}
}

// sort is a stable radix sort by partition, which has two bytes.
func (w *window) sort() {
	w.spare = slices.Grow(w.spare[:0], len(w.order))[:len(w.order)]
	for _, shift := range []int{32, 40} {
		var next [256 + 1]int // for each byte value, the output index of its next record
		for _, o := range w.order {
			next[o>>shift&0xff+1]++
		}
		for i := range 256 {
			next[i+1] += next[i]
		}
		for _, o := range w.order {
			w.spare[next[byte(o>>shift)]] = o
			next[byte(o>>shift)]++
		}
		w.order, w.spare = w.spare, w.order
	}
}

// take fills b with the next records, up to the limits, but at least one. It returns false
// when the window is empty and can be filled again.
func (w *window) take(b *batch, limits batchLimits) bool {
	clear(b.ops)
	clear(b.results) // They may point into a large record too.
	b.ops = b.ops[:0]
	b.lines = b.lines[:0]
	b.bytes = 0
	for ; w.taken < len(w.order) && len(b.ops) < limits.records; w.taken++ {
		if w.taken%fetched == 0 {
			w.fetch(w.order[w.taken:min(w.taken+fetched, len(w.order))])
		}
		op, line := opOfRecord(w.data[uint32(w.order[w.taken]):])
		size := b.bytes + len(op.Key) + len(op.Value)
		if size > limits.bytes && len(b.ops) > 0 {
			break
		}
		b.bytes = size
		b.ops = append(b.ops, op)
		b.lines = append(b.lines, line)
		if opkind.Of(&op) == opkind.Create { // A batch of these takes many round trips, which share one timeout.
			limits.records = min(limits.records, batchRecords)
		}
	}
	if len(b.ops) > 0 {
		return true
	}
	if len(w.order) == 1 { // A single record may have grown the buffer beyond its limit.
		w.data = nil
	}
	w.data = w.data[:0]
	w.order = w.order[:0]
	w.taken = 0
	return false
}

// fetched is how many records are prefetched at a time.
const fetched = 64

// fetch loads records into the CPU cache, so that their cache misses overlap.
func (w *window) fetch(order []uint64) {
	const line = 64 // size of a CPU cache line in bytes
	for _, o := range order {
		at := int(uint32(o))
		last := len(w.data) - 1
		w.touched += w.data[at] + w.data[min(at+line, last)] + w.data[min(at+2*line, last)]
	}
}

// opOfRecord returns the operation that stores the record at the beginning of data.
func opOfRecord(data []byte) (op kv.Op, line int64) {
	entry := headSize + int(binary.LittleEndian.Uint32(data[headKey:]))
	end := entry + int(binary.LittleEndian.Uint32(data[headEntry:]))
	e, _ := kv.ParseEntry(data[entry:end:end]) // add has encoded it
	e.Key = data[headSize:entry:entry]
	if data[headCreate] == 1 {
		op = opkind.NewCreate(e)
	} else {
		e.Version = kv.Version{}
		op = opkind.NewBlind(kv.Put, e)
	}
	op.Need = int(binary.LittleEndian.Uint64(data[headNeed:]))
	return op, int64(binary.LittleEndian.Uint64(data[headLine:]))
}
