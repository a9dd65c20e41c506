package command

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/maphash"
	"iter"
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// memberList holds the result of a command such as SUNION compactly. It copies the elements, so that their
// pages need not stay in memory, and reserves all that it allocates.
type memberList struct {
	meter   meter
	blocks  [][]byte // each member's name and value, after their lengths
	members []member
	bytes   int // of the names and values

	// slots is the hash table of merge, with linear probing. A slot has 0, or a member's index plus one.
	slots []uint32
	seed  maphash.Seed
}

type member struct {
	block, offset uint32
	score         float64
}

const (
	memberBytes, slotBytes       = 16, 4
	minBlockBytes, maxBlockBytes = 64, 256 << 10
)

func newMemberList(ks Keyspace) *memberList {
	return &memberList{meter: meter{ks: ks}, seed: maphash.MakeSeed()}
}

func (l *memberList) len() int { return len(l.members) }

// cutSized splits data after its first length-prefixed string.
func cutSized(data []byte) (first, rest []byte) {
	size, prefix := binary.Uvarint(data)
	end := prefix + int(size)
	return data[prefix:end:end], data[end:]
}

func appendSized(dst, data []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(data))), data...)
}

func (l *memberList) name(m member) []byte {
	name, _ := cutSized(l.blocks[m.block][m.offset:])
	return name
}

func (l *memberList) element(m member) collection.Element {
	name, rest := cutSized(l.blocks[m.block][m.offset:])
	value, _ := cutSized(rest)
	return collection.Element{Name: name, Value: value, Score: m.score}
}

func (l *memberList) at(index int) collection.Element { return l.element(l.members[index]) }

func (l *memberList) all() iter.Seq[collection.Element] {
	return func(yield func(collection.Element) bool) {
		for i := range l.members {
			if !yield(l.at(i)) {
				return
			}
		}
	}
}

// add appends a member without looking for duplicates.
func (l *memberList) add(e collection.Element) {
	if len(l.members) == cap(l.members) {
		l.growMembers()
	}
	block := l.blockFor(2*binary.MaxVarintLen32 + len(e.Name) + len(e.Value))
	data := l.blocks[block]
	l.members = append(l.members, member{uint32(block), uint32(len(data)), e.Score})
	l.blocks[block] = appendSized(appendSized(data, e.Name), e.Value)
	l.bytes += len(e.Name) + len(e.Value)
}

// addAll adds elements that are read in order.
func (l *memberList) addAll(elements iter.Seq[collection.Element]) {
	scan(l.meter.ks, func() {
		for e := range elements {
			l.add(e)
		}
	})
}

func (l *memberList) growMembers() {
	old := l.members
	size := max(4, len(old)+len(old)/2)
	l.meter.add(0, size*memberBytes)
	l.members = append(make([]member, 0, size), old...)
	l.meter.release(cap(old) * memberBytes)
}

// blockFor returns the index of a block with that much free space.
func (l *memberList) blockFor(size int) int {
	last := len(l.blocks) - 1
	if last >= 0 && size <= cap(l.blocks[last])-len(l.blocks[last]) {
		return last
	}
	if size < maxBlockBytes/16 { // a longer element would waste much of a shared block
		size = max(size, min(max(l.bytes, minBlockBytes), maxBlockBytes))
	}
	l.meter.add(0, size)
	l.blocks = append(l.blocks, make([]byte, 0, size))
	return last + 1
}

// merge adds a member, or aggregates its score if an earlier call has added it.
func (l *memberList) merge(e collection.Element, aggregate func(a, b float64) float64) {
	if 4*len(l.members) >= 3*len(l.slots) {
		l.growSlots()
	}
	slot := l.slotOf(e.Name)
	if *slot != 0 {
		m := &l.members[*slot-1]
		m.score = aggregate(m.score, e.Score)
		return
	}
	l.add(e)
	*slot = uint32(len(l.members))
}

// slotOf returns the slot that has a name, or else the free one in which it belongs.
func (l *memberList) slotOf(name []byte) *uint32 {
	mask := uint64(len(l.slots) - 1)
	for i := maphash.Bytes(l.seed, name); ; i++ {
		slot := &l.slots[i&mask]
		if *slot == 0 || bytes.Equal(l.name(l.members[*slot-1]), name) {
			return slot
		}
	}
}

func (l *memberList) growSlots() {
	size := max(8, 2*len(l.slots))
	l.dropSlots()
	l.meter.add(0, size*slotBytes)
	l.slots = make([]uint32, size)
	for i, m := range l.members {
		*l.slotOf(l.name(m)) = uint32(i + 1)
	}
}

// dropSlots frees the hash table after the last merge.
func (l *memberList) dropSlots() {
	l.meter.release(len(l.slots) * slotBytes)
	l.slots = nil
}

// sort orders the members by score, value and name. Without values, that is the order of a sorted set.
func (l *memberList) sort() {
	slices.SortFunc(l.members, func(a, b member) int {
		if a.score != b.score {
			return cmp.Compare(a.score, b.score)
		}
		x := l.element(a)
		y := l.element(b)
		return cmp.Or(bytes.Compare(x.Value, y.Value), bytes.Compare(x.Name, y.Name))
	})
}

// sortIntSet puts a small set of integers in numeric order, as Redis does.
func (l *memberList) sortIntSet() {
	if l.len() <= maxIntSet && !slices.ContainsFunc(l.members, func(m member) bool { return notInteger(l.element(m)) }) {
		slices.SortFunc(l.members, func(a, b member) int { return compareIntegers(l.element(a), l.element(b)) })
	}
}

func (l *memberList) reply(f replyForm) resp.Value {
	return f.reply(&l.meter, l.len(), l.bytes, l.all())
}

// store replaces a key of any type with the members, and returns their number.
func (l *memberList) store(key []byte, t collection.Type) resp.Value {
	return storeElements(&l.meter, key, t, l.len(), l.at)
}
