package collection

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
)

// layout says what the cells of a B+tree contain, and how they are ordered.
type layout struct {
	tag       byte // in the header of each page
	rankBytes int  // 0, positionBytes or scoreBytes
	valued    bool // a value follows the name
	expiring  bool // an expiry time may precede the value
	named     bool // branches have the names of their children's first cells
}

const positionBytes = 4

var (
	layouts = [Unknown]layout{
		Hash:      {tag: 'h', rankBytes: positionBytes, valued: true, expiring: true},
		List:      {tag: 'l'},
		Set:       {tag: 's', rankBytes: positionBytes},
		SortedSet: {tag: 'z', rankBytes: scoreBytes, named: true},
		Stream:    {tag: 'x', valued: true, named: true},
	}
	// scoresLayout maps the members of a sorted set to their scores.
	scoresLayout = layout{tag: 'n', rankBytes: positionBytes, valued: true}
	// expiriesLayout orders the fields of a hash that have a TTL.
	expiriesLayout = layout{tag: 'e', rankBytes: timeBytes, named: true}
)

// Position returns a name's place in the hash space that orders large hashes and sets, and all scans.
func Position(name []byte) uint32 {
	return crc32.ChecksumIEEE(name) * 0x9e3779b1 // spreads similar names, whose checksums are related
}

const signBit = 1 << 63

// scoreRank maps scores to integers in the same order.
func scoreRank(score float64) uint64 {
	if score < 0 {
		return ^math.Float64bits(score)
	}
	return math.Float64bits(score) | signBit // negative zero becomes zero
}

func rankScore(rank uint64) float64 {
	if rank&signBit == 0 {
		return math.Float64frombits(^rank)
	}
	return math.Float64frombits(rank &^ signBit)
}

// rankOf returns the number that orders an element before its name does.
func (l *layout) rankOf(e *Element) uint64 {
	switch l.rankBytes {
	case positionBytes:
		return uint64(Position(e.Name))
	case scoreBytes:
		if l == &expiriesLayout {
			return uint64(e.Expires)
		}
		return scoreRank(e.Score)
	}
	return 0
}

// rankAt decodes the rank at the start of data.
func (l *layout) rankAt(data []byte) uint64 {
	switch l.rankBytes {
	case positionBytes:
		return uint64(binary.BigEndian.Uint32(data))
	case scoreBytes:
		return binary.BigEndian.Uint64(data)
	}
	return 0
}

// part is a name or value in a cell: the bytes themselves, or a descriptor of overflow pages.
type part struct {
	data     []byte
	overflow bool
}

// The offsets in a descriptor.
const (
	descriptorBuffered = 0 // 1 until Save; the first ID is then an index into tree.blobs
	descriptorLength   = 1
	descriptorIDs      = 5
	idBytes            = 4
)

// cutPart splits off the first part of bytes that btree.load has checked.
func cutPart(data []byte) (p part, rest []byte) {
	header := uint64(data[0])
	n := 1
	if header >= 0x80 {
		header, n = binary.Uvarint(data)
	}
	end := n + int(header>>1)
	return part{data[n:end:end], header&1 != 0}, data[end:]
}

func (p part) len() int {
	if p.overflow {
		return int(binary.BigEndian.Uint32(p.data[descriptorLength:]))
	}
	return len(p.data)
}

func (p part) buffered() bool { return p.overflow && p.data[descriptorBuffered] != 0 }

// appendIDs appends the stored overflow pages of a part.
func (p part) appendIDs(ids []PageID) []PageID {
	if p.overflow && !p.buffered() {
		for id := range slices.Chunk(p.data[descriptorIDs:], idBytes) {
			ids = append(ids, PageID(binary.BigEndian.Uint32(id)))
		}
	}
	return ids
}

// cell is a decoded element of a leaf.
type cell struct {
	rank        uint64
	name, value part
	expires     int64
}

// cutCell splits off the first cell of checked bytes.
func (l *layout) cutCell(data []byte) (c cell, rest []byte) {
	c.rank = l.rankAt(data)
	c.name, rest = cutPart(data[l.rankBytes:])
	if l.valued {
		if rest[0] == expiryMark {
			c.expires = timeAt(rest[1:])
			rest = rest[1+timeBytes:]
		}
		c.value, rest = cutPart(rest)
	}
	return c, rest
}

// overflowParts calls visit for the parts of checked cells that are in overflow pages.
func (l *layout) overflowParts(cells []byte, visit func(part)) {
	for len(cells) > 0 {
		var c cell
		c, cells = l.cutCell(cells)
		if c.name.overflow {
			visit(c.name)
		}
		if c.value.overflow {
			visit(c.value)
		}
	}
}

// run is a sequence of encoded cells.
type run struct {
	data []byte
	totals
}

// add returns r with an element appended.
func (b *btree) add(r run, rank uint64, e *Element) run {
	var scratch [scoreBytes]byte
	before := len(r.data)
	binary.BigEndian.PutUint64(scratch[:], rank)
	r.data = append(r.data, scratch[scoreBytes-b.rankBytes:]...)
	r = b.addPart(r, e.Name)
	switch {
	case b.layout == &scoresLayout:
		r.data = binary.BigEndian.AppendUint64(append(r.data, scoreBytes<<1), scoreRank(e.Score))
	case b.valued:
		if b.expiring && e.Expires != 0 {
			r.data = appendTime(append(r.data, expiryMark), e.Expires)
		}
		r = b.addPart(r, e.Value)
	}
	r.count++
	r.bytes += len(r.data) - before
	return r
}

func (t *tree) addPart(r run, data []byte) run {
	if limit := min(int64(t.limits.Hard), math.MaxUint32); int64(len(data)) > limit {
		Abort(fmt.Errorf("an element of %d bytes is %w: the limit is %d", len(data), ErrTooLarge, limit))
	}
	if len(data) <= t.maxPart() {
		r.data = append(binary.AppendUvarint(r.data, uint64(len(data))<<1), data...)
		return r
	}
	pages := (len(data) + t.overflowSize() - 1) / t.overflowSize()
	r.data = append(binary.AppendUvarint(r.data, uint64(descriptorIDs+pages*idBytes)<<1|1), 1)
	r.data = binary.BigEndian.AppendUint32(r.data, uint32(len(data)))
	for range pages {
		r.data = binary.BigEndian.AppendUint32(r.data, uint32(len(t.blobs)))
	}
	t.blobs = append(t.blobs, slices.Clone(data))
	r.bytes += len(data)
	r.overflow = true
	return r
}

// content returns the bytes of a part.
func (t *tree) content(p part) []byte {
	switch {
	case !p.overflow:
		return p.data
	case p.buffered():
		return slices.Clip(t.blobs[binary.BigEndian.Uint32(p.data[descriptorIDs:])])
	}
	ids := p.appendIDs(nil)
	t.prefetch(ids)
	chunks := make([][]byte, len(ids))
	size := 0
	for i, id := range ids {
		chunks[i] = t.page(id)
		size += len(chunks[i])
	}
	switch {
	case size != p.len():
		t.damaged(ids[0], "an element's overflow pages have the wrong size")
	case len(chunks) == 1:
		return slices.Clip(chunks[0])
	}
	return slices.Concat(chunks...)
}

// equal reports whether a part has the given bytes. It reads overflow pages only if the lengths match.
func (t *tree) equal(p part, data []byte) bool {
	return p.len() == len(data) && string(t.content(p)) == string(data)
}

// element decodes a cell.
func (b *btree) element(c *cell) Element { return b.withName(c, b.content(c.name)) }

// withName decodes a cell whose name is known.
func (b *btree) withName(c *cell, name []byte) Element {
	e := Element{Name: name}
	switch {
	case b.layout == &scoresLayout:
		if len(c.value.data) != scoreBytes {
			b.inconsistent()
		}
		e.Score = rankScore(binary.BigEndian.Uint64(c.value.data))
	case b.valued:
		e.Value = b.content(c.value)
		e.Expires = c.expires
	case b.layout == &expiriesLayout:
		e.Expires = int64(c.rank)
	case b.rankBytes == scoreBytes:
		e.Score = rankScore(c.rank)
	}
	if math.IsNaN(e.Score) || uint64(e.Expires) > MaxExpiry {
		b.inconsistent()
	}
	return e
}

func (t *tree) inconsistent() {
	t.abortDamaged(invalid("tree %d is damaged: an element's score or expiry time is missing or invalid", t.id))
}
