package keytable

import "bytes"

const (
	pageSize = 4096
	// pageSlots is the most records that a page holds.
	pageSlots = 96
	// pageData is the space for records, after the count, the hand, and a tag and a slot for each.
	pageData = pageSize - 2 - 3*pageSlots
)

// page holds the records of the keys that hash to it, without gaps. A record is the length of its
// key in one byte, the key, and the value.
type page struct {
	count uint8
	hand  uint8           // the next candidate for eviction
	tags  [pageSlots]byte // a byte of each key's hash, which avoids most comparisons of keys
	slots [pageSlots]slot
	data  [pageData]byte
}

// slot is the offset at which a record ends, and the bit referenced.
type slot uint16

// referenced marks a record that was used since the hand last passed it.
const referenced slot = 1 << 15

func (s slot) end() int { return int(s &^ referenced) }

func recordSize(key, value []byte) int { return 1 + len(key) + len(value) }

// start returns the offset of record i. For i equal to count, that is the start of the free space.
func (p *page) start(i int) int {
	if i == 0 {
		return 0
	}
	return p.slots[i-1].end()
}

// record returns the key and the value of record i, which are parts of the page.
func (p *page) record(i int) (key, value []byte) {
	record := p.data[p.start(i):p.slots[i].end()]
	keyEnd := 1 + int(record[0])
	return record[1:keyEnd], record[keyEnd:]
}

// find returns the index of a key's record.
func (p *page) find(tag byte, key []byte) (i int, found bool) {
	for {
		skipped := bytes.IndexByte(p.tags[i:p.count], tag)
		if skipped < 0 {
			return 0, false
		}
		i += skipped
		if stored, _ := p.record(i); bytes.Equal(stored, key) {
			return i, true
		}
		i++
	}
}

func (p *page) fits(size int) bool {
	return p.count < pageSlots && p.start(int(p.count))+size <= pageData
}

// add appends a record, which must fit. state is referenced or 0.
func (p *page) add(tag byte, key, value []byte, state slot) {
	i := int(p.count)
	start := p.start(i)
	p.data[start] = byte(len(key))
	copy(p.data[start+1:], key)
	copy(p.data[start+1+len(key):], value)
	p.tags[i] = tag
	p.slots[i] = slot(start+recordSize(key, value)) | state
	p.count++
}

// remove removes record i, and returns its size.
func (p *page) remove(i int) int {
	start := p.start(i)
	end := p.slots[i].end()
	size := end - start
	copy(p.data[start:], p.data[end:p.start(int(p.count))])
	copy(p.tags[i:], p.tags[i+1:p.count])
	for next := i + 1; next < int(p.count); next++ {
		p.slots[next-1] = p.slots[next] - slot(size)
	}
	p.count--
	if int(p.hand) > i {
		p.hand--
	}
	return size
}

// victim chooses a record to evict, by the CLOCK algorithm. The page must not be empty.
func (p *page) victim() int {
	for {
		if p.hand >= p.count {
			p.hand = 0
		}
		if p.slots[p.hand]&referenced == 0 {
			return int(p.hand)
		}
		p.slots[p.hand] &^= referenced
		p.hand++
	}
}
