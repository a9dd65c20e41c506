package kv

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"time"
)

// ErrBadVersion is returned by [ParseVersion] for text that is not in the format of [Version.String].
var ErrBadVersion = errors.New("not a version: want 16 hexadecimal digits, a dash, 16 hexadecimal digits")

// Version orders the writes of a key. All nodes agree on this order.
type Version struct {
	// Time is a hybrid logical clock timestamp (Kulkarni et al., 2014): Unix milliseconds in the upper 48
	// bits, and a counter in the lower 16.
	Time uint64
	// Node breaks ties between versions with the same Time. It holds one of these kinds of value:
	//
	//   - Writer: the random storage ID of the node that coordinated the write.
	//   - Epoch: the epoch of the executor that committed the write in a transaction.
	//   - Counter: a writer or an epoch plus a small offset, which orders successive writes that share a Time.
	//     It is used by transactions, and by updates that are batched or take a single round trip.
	//   - Flush: 0. Such a version does not identify a write. It means that the key has had no entry since
	//     Time, when its database was flushed or its tombstone may have been purged. See [Version.Written].
	//   - Eviction floor: one of the highest values, which also encodes which keys can be evicted. It does not
	//     identify a write either, but means that a replica may have evicted the key's writes up to Time.
	Node uint64
}

// Compare returns -1 if v is older than w, 1 if it is newer, and 0 if they are equal.
func (v Version) Compare(w Version) int {
	if c := cmp.Compare(v.Time, w.Time); c != 0 {
		return c
	}
	return cmp.Compare(v.Node, w.Node)
}

// IsZero reports whether v is the zero Version, which stands for no entry and is older than every write.
func (v Version) IsZero() bool { return v == Version{} }

// Written reports whether v comes from a write to the key, which is the case if Node is not 0. A key without an
// entry has either the zero Version, or the time of its database's last flush with a Node of 0.
func (v Version) Written() bool { return v.Node != 0 }

// Wall returns the wall-clock part of v, to the millisecond.
func (v Version) Wall() time.Time { return time.UnixMilli(int64(v.Time >> counterBits)) }

// String formats v as Time and Node, each in 16 hexadecimal digits, separated by a dash. These strings sort
// in the same order as the versions.
func (v Version) String() string {
	var buf [33]byte
	return string(v.AppendText(buf[:0]))
}

// AppendText appends v to dst in the format of [Version.String]. It does not allocate if dst has 33 bytes of
// spare capacity.
func (v Version) AppendText(dst []byte) []byte {
	dst = appendHex(dst, v.Time)
	dst = append(dst, '-')
	return appendHex(dst, v.Node)
}

// ParseVersion parses the output of [Version.String]. Any error wraps [ErrBadVersion] and quotes the text.
func ParseVersion(text string) (Version, error) {
	if len(text) != 33 || text[16] != '-' {
		return Version{}, fmt.Errorf("%q: %w", text, ErrBadVersion)
	}
	at, err1 := strconv.ParseUint(text[:16], 16, 64)
	node, err2 := strconv.ParseUint(text[17:], 16, 64)
	v := Version{Time: at, Node: node}
	// Accept only the canonical form. ParseUint alone would also accept uppercase digits.
	if err1 != nil || err2 != nil || v.String() != text {
		return Version{}, fmt.Errorf("%q: %w", text, ErrBadVersion)
	}
	return v, nil
}

func appendHex(dst []byte, n uint64) []byte {
	const digits = "0123456789abcdef"
	for shift := 60; shift >= 0; shift -= 4 {
		dst = append(dst, digits[n>>shift&0xf])
	}
	return dst
}
