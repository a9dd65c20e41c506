package derived

import (
	"bytes"
	"encoding/binary"
	"math"
)

const valuesTag = "\xffvalues"

// ValuesHint lets a replica list entries without the values that another replica sends. It travels as the Prefix of a
// peer.ScanRequest that has Ranges.
type ValuesHint struct {
	// ListedBytes limits a page as if it had all values, so that the replicas of a partition stop at about the same key.
	ListedBytes int
	// Senders has the members whose partitions need no values.
	Senders MemberSet
}

// Encode returns the hint as a Prefix.
func (h ValuesHint) Encode() []byte {
	encoded := binary.AppendUvarint([]byte(valuesTag), uint64(h.ListedBytes))
	return append(encoded, h.Senders...)
}

// ParseValuesHint is the inverse of [ValuesHint.Encode]. The result points into its argument.
func ParseValuesHint(encoded []byte) (_ ValuesHint, ok bool) {
	rest, ok := bytes.CutPrefix(encoded, []byte(valuesTag))
	listedBytes, length := binary.Uvarint(rest)
	if !ok || length <= 0 || listedBytes > math.MaxInt32 {
		return ValuesHint{}, false
	}
	return ValuesHint{ListedBytes: int(listedBytes), Senders: rest[length:]}, true
}

// MemberSet has one bit for each index into the members of the ring that a scan reads.
type MemberSet []byte

// Add adds a member.
func (s *MemberSet) Add(member int) {
	for len(*s) <= member/8 {
		*s = append(*s, 0)
	}
	(*s)[member/8] |= 1 << (member % 8)
}

// Has reports whether a member is in the set.
func (s *MemberSet) Has(member int) bool {
	return member/8 < len(*s) && (*s)[member/8]&(1<<(member%8)) != 0
}
