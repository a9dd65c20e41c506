package resp

import "math"

const (
	// onePassBytes is the size up to which Build encodes a reply without measuring it first.
	onePassBytes = 64 << 10
	// reserveStep is how much a measured size grows between calls of reserve.
	reserveStep = 1 << 20
)

// Builder encodes the elements of a reply as they are read, so that they take no memory of their own.
// A header must be followed by as many elements as it announces.
type Builder struct {
	w        Writer
	limit    int // the size above which it only measures
	skipped  int // the bytes that were measured but not encoded
	dataSize int // as in Value.DataSize
	portable bool

	reserve  func(bytes int) error
	reserved int
	err      error
}

// Build returns the reply that write produces. sizeHint is its expected size.
//
// For a large reply, write is called twice and must produce the same output: first to measure the reply,
// and then to fill a buffer of exactly that size. Before that, reserve is called with growing sizes up to
// the final one. Build returns its first error.
func Build(sizeHint int, reserve func(bytes int) error, write func(*Builder)) (Value, error) {
	b := &Builder{limit: onePassBytes, reserve: reserve}
	b.run(min(sizeHint, onePassBytes), write)
	if b.skipped > 0 && b.err == nil {
		b.err = reserve(b.size())
	}
	if b.err != nil {
		return Value{}, b.err
	}
	if b.skipped > 0 {
		size := b.size()
		*b = Builder{limit: math.MaxInt}
		b.run(size, write)
	}
	v := Value{kind: kindStrings, n: int64(b.dataSize), data: b.w.buf}
	if b.portable {
		v.kind = kindBuilt
	}
	return v, nil
}

func (b *Builder) run(capacity int, write func(*Builder)) {
	b.w = Writer{RESP3: true, portable: true, buf: make([]byte, 0, capacity)}
	write(b)
}

func (b *Builder) size() int { return len(b.w.buf) + b.skipped }

// Stopped reports whether the reply was refused, so that the caller should stop reading elements.
func (b *Builder) Stopped() bool { return b.err != nil }

// encodes reports whether an item with that much data is encoded. Otherwise it must be skipped.
func (b *Builder) encodes(dataSize int) bool {
	return b.skipped == 0 && len(b.w.buf)+dataSize <= b.limit
}

func (b *Builder) skip(size int) {
	b.skipped += size
	if b.err == nil && b.size() >= b.reserved+reserveStep {
		b.reserved = b.size()
		b.err = b.reserve(b.reserved)
	}
}

func (b *Builder) header(marker byte, n int) {
	if b.size() > 0 && marker != '*' {
		b.portable = true
	}
	if b.encodes(0) {
		b.w.header(marker, int64(n))
	} else {
		b.skip(headerSize(n))
	}
}

// Array starts an array of n elements.
func (b *Builder) Array(n int) { b.header('*', n) }

// Set starts a set of n members.
func (b *Builder) Set(n int) { b.header('~', n) }

// Map starts a map of n keys, each followed by its value.
func (b *Builder) Map(n int) { b.header('%', n) }

// Pairs starts what [Pairs] returns, with n pairs. Each is an Array of two scalars.
func (b *Builder) Pairs(n int) {
	b.portable = true
	b.header(pairsMarker, n)
}

// NestedMap starts what [NestedMap] returns, with n keys. Each is preceded by NestedPair.
func (b *Builder) NestedMap(n int) { b.header(nestedMapMarker, n) }

// NestedPair starts a key and its value in a NestedMap.
func (b *Builder) NestedPair() { b.header(nestedPairMarker, 2) }

// Bulk adds a bulk string.
func (b *Builder) Bulk(data []byte) {
	b.dataSize += len(data)
	if b.encodes(len(data)) {
		b.w.Bulk(data)
	} else {
		b.skip(bulkSize(len(data)))
	}
}

// Value adds any element.
func (b *Builder) Value(v Value) {
	if v.kind == kindBulk {
		b.Bulk(v.data)
		return
	}
	b.portable = true
	dataSize := v.DataSize()
	b.dataSize += dataSize
	if b.encodes(dataSize) {
		b.w.Value(v)
	} else {
		b.skip(v.Size())
	}
}
