package collection

import "encoding/binary"

const (
	pageHeader = 2 // the layout's tag and the level
	// maxLevel is far above the height of any real tree. Levels decrease on the way down, which
	// bounds every descent.
	maxLevel = 40
	// usualItems is the capacity that keeps the offsets of most pages on the stack.
	usualItems = 400
)

// totals describes the cells in a subtree.
type totals struct {
	count    int
	bytes    int  // of the cells and their overflow pages
	overflow bool // some cell has overflow pages
}

func (t *totals) include(other totals) {
	t.count += other.count
	t.bytes += other.bytes
	t.overflow = t.overflow || other.overflow
}

// ref refers to a subtree.
type ref struct {
	totals
	page     PageID
	buffered bool // page is an index into tree.buffer
}

// The offsets in a branch's entry. The rank and name of the child's first cell follow the header.
const (
	entryFlags  = 4
	entryName   = 5 // the name's length
	entryCount  = 6
	entryBytes  = 10
	entryHeader = 16

	flagOverflow = 1 << 0
	flagNamed    = 1 << 1
	flagBuffered = 1 << 2 // never stored

	bytesMask = 1<<48 - 1
)

func refAt(entry []byte) ref {
	_ = entry[entryHeader-1]
	return ref{
		totals: totals{
			count:    int(binary.BigEndian.Uint32(entry[entryCount:])),
			bytes:    int(binary.BigEndian.Uint64(entry[entryBytes-2:]) & bytesMask),
			overflow: entry[entryFlags]&flagOverflow != 0,
		},
		page:     PageID(binary.BigEndian.Uint32(entry)),
		buffered: entry[entryFlags]&flagBuffered != 0,
	}
}

// appendRef appends the header of an entry without a name.
func appendRef(dst []byte, r ref) []byte {
	var flags byte
	if r.overflow {
		flags |= flagOverflow
	}
	if r.buffered {
		flags |= flagBuffered
	}
	dst = append(binary.BigEndian.AppendUint32(dst, uint32(r.page)), flags, 0)
	dst = binary.BigEndian.AppendUint32(dst, uint32(r.count))
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(dst, uint16(r.bytes>>32)), uint32(r.bytes))
}

// appendEntry appends the entry for a page, which is not empty.
func (b *btree) appendEntry(dst []byte, r ref, page []byte) []byte {
	start := len(dst)
	first := page[pageHeader:]
	dst = appendRef(dst, r)
	if page[1] > 0 {
		dst[start+entryFlags] |= first[entryFlags] & flagNamed
		dst[start+entryName] = first[entryName]
		return append(dst, first[entryHeader:b.entrySize(first)]...)
	}
	dst = append(dst, first[:b.rankBytes]...)
	if name, _ := cutPart(first[b.rankBytes:]); b.named && !name.overflow && len(name.data) <= b.maxSeparator() {
		dst[start+entryFlags] |= flagNamed
		dst[start+entryName] = byte(len(name.data))
		dst = append(dst, name.data...)
	}
	return dst
}

func (l *layout) entrySize(entry []byte) int {
	return entryHeader + l.rankBytes + int(entry[entryName])
}

// node is a checked page. Its items are cells in a leaf, and entries in a branch. It is meant for
// the stack.
type node struct {
	data    []byte
	totals  totals
	size    int                // the number of items
	offsets [usualItems]uint32 // of each item, and of the end
	more    []uint32           // replaces offsets if that is too short
}

func (n *node) offset(i int) int {
	if n.more != nil {
		return int(n.more[i])
	}
	return int(n.offsets[i])
}

// setOffset sets the offsets in ascending order.
func (n *node) setOffset(i, at int) {
	if i < usualItems {
		n.offsets[i] = uint32(at)
		return
	}
	if n.more == nil {
		n.more = append(make([]uint32, 0, 4*usualItems), n.offsets[:]...)
	}
	n.more = append(n.more, uint32(at))
}

func (n *node) len() int                  { return n.size }
func (n *node) item(i int) []byte         { return n.data[n.offset(i):] }
func (n *node) items(from, to int) []byte { return n.data[n.offset(from):n.offset(to)] }
func (n *node) child(i int) ref           { return refAt(n.item(i)) }
func (n *node) count(i int) int           { return int(binary.BigEndian.Uint32(n.item(i)[entryCount:])) }

// childAt returns the child of a branch that has the cell at an index, and the index of its first cell.
func (n *node) childAt(index int) (i, base int) {
	for last := n.len() - 1; i < last; i++ {
		count := n.count(i)
		if index < base+count {
			break
		}
		base += count
	}
	return i, base
}

// load reads a page into n, and checks it against what its parent says. It does not parse the page
// again if n already has it.
func (b *btree) load(n *node, r ref, level int) {
	var data []byte
	if r.buffered {
		data = b.buffer[r.page].data
	} else {
		data = b.page(r.page)
	}
	if len(data) <= pageHeader || data[0] != b.tag || int(data[1]) != level {
		b.damaged(r.page, "its header is wrong")
	}
	if len(data) != len(n.data) || &data[0] != &n.data[0] || n.totals != r.totals {
		n.totals = b.parse(n, data, r.buffered)
	}
	if n.totals != r.totals {
		b.damaged(r.page, "its contents do not match its parent")
	}
}

// path keeps the last node of each level, so that an edit after a search does not parse them again.
type path [4]node

func (p *path) at(level int) *node {
	if level < len(p) {
		return &p[level]
	}
	return new(node)
}

// parse finds the items of a page. If the page is malformed, the totals are zero, which match no ref.
func (l *layout) parse(n *node, data []byte, buffered bool) (sum totals) {
	n.data = data
	n.more = nil
	if data[1] == 0 {
		sum = l.parseLeaf(n, buffered)
	} else {
		sum = l.parseBranch(n, buffered)
	}
	if sum.count > 0 {
		n.setOffset(n.size, len(data))
	}
	return sum
}

func (l *layout) parseBranch(n *node, buffered bool) totals {
	var count, size uint64
	var flags byte
	data := n.data
	i := 0
	at := pageHeader
	fixed := entryHeader + l.rankBytes
	for ; at+entryHeader <= len(data); i++ {
		entry := (*[entryHeader]byte)(data[at:])
		cells := binary.BigEndian.Uint32(entry[entryCount:])
		if cells == 0 {
			return totals{}
		}
		count += uint64(cells)
		size += binary.BigEndian.Uint64(entry[entryBytes-2:]) & bytesMask
		flags |= entry[entryFlags]
		n.setOffset(i, at)
		at += fixed + int(entry[entryName])
	}
	n.size = i
	if at != len(data) || (flags&flagBuffered != 0 && !buffered) {
		return totals{}
	}
	return totals{int(count), int(size), flags&flagOverflow != 0}
}

func (l *layout) parseLeaf(n *node, buffered bool) totals {
	data := n.data
	i := 0
	at := pageHeader
	rankBytes := l.rankBytes
	valued := l.valued
	spilled := 0
	for ; at < len(data); i++ {
		n.setOffset(i, at)
		at += rankBytes
		for more := valued; ; more = false {
			if at >= len(data) {
				return totals{}
			}
			if header := data[at]; header&0x81 == 0 { // short and inline
				at += 1 + int(header>>1)
			} else {
				if header == expiryMark && l.expiring && !more {
					at = min(at+1+timeBytes, len(data))
				}
				size, outside := checkPart(data[at:], buffered)
				if size == 0 {
					return totals{}
				}
				at += size
				spilled += outside
			}
			if !more {
				break
			}
		}
	}
	n.size = i
	if at != len(data) {
		return totals{}
	}
	return totals{i, len(data) - pageHeader + spilled, spilled > 0}
}

// checkPart returns the size of the first part, which is 0 if it is malformed, and its bytes in overflow pages.
func checkPart(data []byte, buffered bool) (size, outside int) {
	header, n := binary.Uvarint(data)
	if n <= 0 || header>>1 > uint64(len(data)-n) {
		return 0, 0
	}
	p, _ := cutPart(data)
	if !p.overflow {
		return n + len(p.data), 0
	}
	ids := len(p.data) - descriptorIDs
	if ids <= 0 || ids%idBytes != 0 || p.len() == 0 {
		return 0, 0
	}
	if p.buffered() && !buffered {
		return 0, 0
	}
	return n + len(p.data), p.len()
}
