// Package claim is the stored form of keys that transactions write, and the rules that keep plain
// operations away from them. See docs/design/transactions.md.
//
// All of it is in the content type, which clients cannot start with NUL, so a read without the value
// sees it too:
//
//	claim     "\x00c" | epoch | number | seq | version | expiry | flags | content type
//	released  "\x00v" | version | content type
//
// Integers are 8 bytes, big-endian. A claim never expires, and stands for a missing key if flagged so.
// Both forms keep the version that clients see, which claiming and releasing a key do not change.
package claim

import (
	"encoding/binary"
	"strings"

	"github.com/thunderdb/thunderdb/kv"
)

const (
	claimPrefix    = "\x00c"
	releasedPrefix = "\x00v"
	// Internal is the content type of the journal and of pages.
	Internal = "\x00t"
	// HeadName is the internal key of the head of journal 0. It also starts the keys of the other heads, and of
	// the registry of journals.
	HeadName = "txn/head"

	releasedBytes = len(releasedPrefix) + 2*8
	claimBytes    = len(claimPrefix) + 6*8 + 1

	flagMissing, flagContended = 1, 2
)

// Journal is the number of a journal, below Journals.
type Journal uint8

// Journals is the number of journals that a cluster can have.
const Journals = 64

const journalShift = 56

// Mark returns a counter with the journal's number in its top byte.
func (j Journal) Mark(counter uint64) uint64 { return uint64(j)<<journalShift | counter }

// Marked returns the journal of a result of [Journal.Mark].
func Marked(n uint64) Journal { return Journal(n>>journalShift) % Journals }

// ID identifies a claim. Its Number is marked with its journal. Epoch 0 marks a key that waits for an
// executor of that journal, and the zero ID one that waits for any.
type ID struct{ Epoch, Number uint64 }

// Foreign reports whether only a journal other than j may use the key.
func (id ID) Foreign(j Journal) bool { return id != ID{} && Marked(id.Number) != j }

// Claim reserves a key for an executor.
type Claim struct {
	ID ID
	// Seq is the commit that wrote Entry, or 0 if the key had it before the claim.
	Seq uint64
	// Contended asks the key's coordinator to divert even blind writes for a while.
	Contended bool
	// Entry is the key as clients see it, unless the journal has a newer commit.
	Entry kv.Entry
}

// Is reports whether a stored entry is a claim.
func Is(e *kv.Entry) bool {
	return len(e.ContentType) >= claimBytes && strings.HasPrefix(e.ContentType, claimPrefix) && !e.Deleted
}

func isReleased(e *kv.Entry) bool {
	return len(e.ContentType) >= releasedBytes && strings.HasPrefix(e.ContentType, releasedPrefix)
}

// Unique reports whether a content type belongs to a single entry, so that interning it is pointless.
func Unique(contentType string) bool {
	return len(contentType) >= releasedBytes && contentType[0] == 0
}

// Essential reports whether a full store should accept an entry: without it, no transaction could
// free any space. The executor limits growth itself.
func Essential(e *kv.Entry) bool { return e.ContentType == Internal || Unique(e.ContentType) }

func appendIntegers(dst []byte, all ...uint64) []byte {
	for _, n := range all {
		dst = binary.BigEndian.AppendUint64(dst, n)
	}
	return dst
}

// integer returns the nth integer after a prefix.
func integer(contentType string, n int) uint64 {
	return binary.BigEndian.Uint64([]byte(contentType[2+8*n:][:8]))
}

// Stored returns the entry that stores c.
func (c *Claim) Stored() kv.Entry {
	e := &c.Entry
	flags := byte(0)
	if e.Deleted {
		flags |= flagMissing
	}
	if c.Contended {
		flags |= flagContended
	}
	text := append(make([]byte, 0, 128), claimPrefix...)
	text = appendIntegers(text, c.ID.Epoch, c.ID.Number, c.Seq, e.Version.Time, e.Version.Node, uint64(e.Expires))
	return kv.Entry{Key: e.Key, Value: e.Value, ContentType: string(append(append(text, flags), e.ContentType...))}
}

// Parse is the inverse of [Claim.Stored].
func Parse(e *kv.Entry) (Claim, bool) {
	if !Is(e) {
		return Claim{}, false
	}
	text := e.ContentType
	flags := text[claimBytes-1]
	return Claim{
		ID: ID{integer(text, 0), integer(text, 1)}, Seq: integer(text, 2), Contended: flags&flagContended != 0,
		Entry: kv.Entry{
			Key: e.Key, Value: e.Value, ContentType: text[claimBytes:], Deleted: flags&flagMissing != 0,
			Version: kv.Version{Time: integer(text, 3), Node: integer(text, 4)}, Expires: int64(integer(text, 5)),
		},
	}, true
}

// Released returns the entry that replaces the claim of e, or nil if the key is missing. An expired key
// gets a tombstone that keeps its expiry.
func Released(e *kv.Entry) *kv.Entry {
	switch {
	case e.Deleted && e.Expires != 0:
		return &kv.Entry{Deleted: true, Expires: e.Expires}
	case e.Deleted:
		return nil
	}
	text := appendIntegers(append(make([]byte, 0, 64), releasedPrefix...), e.Version.Time, e.Version.Node)
	return &kv.Entry{Value: e.Value, Expires: e.Expires, ContentType: string(append(text, e.ContentType...))}
}

// Unwrap is the inverse of [Released]. It leaves other entries unchanged.
func Unwrap(e *kv.Entry) {
	if !isReleased(e) {
		return
	}
	if !e.Deleted { // an expired entry has its stored version, as once the store has swept it
		e.Version = kv.Version{Time: integer(e.ContentType, 0), Node: integer(e.ContentType, 1)}
	}
	e.ContentType = e.ContentType[releasedBytes:]
}
