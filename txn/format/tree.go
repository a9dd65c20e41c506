package format

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// A large collection is a tree of pages. Each tree also has a header, which is written like a page and has the
// page ID 0. A free page holds the ID of the next free one, so a queue reuses its pages and leaves no tombstones.
//
// A tree belongs to the journal that its header names. Until a header is stored, that is the journal which
// created it. The ID of a tree is odd if that was journal 0, and otherwise marked with the journal.

var (
	// PagePrefix starts the stored key of each page. The IDs of the tree and the page follow, both big-endian.
	PagePrefix = namespace.Internal.Key([]byte("txn/page/"))
	// HeaderPrefix starts the stored key of each header. The ID of the tree follows.
	HeaderPrefix = namespace.Internal.Key([]byte("txn/tree/"))
)

const (
	// FreePageBytes is the size of a free page.
	FreePageBytes = 4
	// MaxPageBytes is the size of the largest page.
	MaxPageBytes = 96 << 10
	// SeqBytes is the size of the big-endian seq that precedes a stored page.
	SeqBytes = 8
)

// TreeHeader describes a tree's pages.
type TreeHeader struct {
	// Last is the highest page in use. Free is the first free page, or 0.
	Last, Free collection.PageID
	// Owner is the only key that may refer to the tree.
	Owner []byte
	// Journal is the only one whose executors may write the tree.
	Journal claim.Journal
}

// Encode returns the stored form.
func (h *TreeHeader) Encode() []byte {
	var e Encoder
	e.Uint(uint64(h.Last))
	e.Uint(uint64(h.Free))
	e.Bytes(h.Owner)
	if h.Journal != 0 {
		e.Uint(uint64(h.Journal))
	}
	return e
}

// DecodeTreeHeader is the inverse of [TreeHeader.Encode]. After an error, the fields that it could not read are zero.
func DecodeTreeHeader(data []byte) (TreeHeader, error) {
	d := Decode(data)
	h := TreeHeader{Last: collection.PageID(d.Uint()), Free: collection.PageID(d.Uint()), Owner: d.Bytes()}
	if d.More() {
		h.Journal = d.Journal()
	}
	return h, d.Err()
}

// NewTreeID returns a random ID for a tree that a journal creates.
func NewTreeID(creator claim.Journal) collection.TreeID {
	if creator == 0 {
		return collection.TreeID(rand.Uint64() | 1)
	}
	taken := claim.Journal(claim.Journals - 1).Mark(1) // all other bits are random
	return collection.TreeID(creator.Mark(rand.Uint64() &^ taken))
}

func creatorOf(tree collection.TreeID) claim.Journal {
	if tree&1 != 0 {
		return 0
	}
	return claim.Marked(uint64(tree))
}

// HolderOf returns the journal that a tree belongs to, given its header, which may be missing.
func HolderOf(header *kv.Entry) claim.Journal {
	if header.Deleted {
		return creatorOf(HeaderOf(header.Key))
	}
	h, _ := DecodeTreeHeader(header.Value) // the run that uses a damaged header reports it
	return h.Journal
}

// Leaves reports whether a page is a header that gives its tree to a journal other than j.
func Leaves(page *kv.Entry, j claim.Journal) bool {
	return !page.Deleted && HeaderOf(page.Key) != 0 && HolderOf(page) != j
}

// PageKey appends the stored key of a page, or of the header if id is 0.
func PageKey(dst []byte, tree collection.TreeID, id collection.PageID) []byte {
	if id == 0 {
		return binary.BigEndian.AppendUint64(append(dst, HeaderPrefix...), uint64(tree))
	}
	dst = binary.BigEndian.AppendUint64(append(dst, PagePrefix...), uint64(tree))
	return binary.BigEndian.AppendUint32(dst, uint32(id))
}

// HeaderKey returns the stored key of a tree's header.
func HeaderKey(tree collection.TreeID) []byte { return PageKey(nil, tree, 0) }

// HeaderOf returns the tree whose header has a stored key, or 0 if the key is no header's.
func HeaderOf(key []byte) collection.TreeID {
	if id, ok := bytes.CutPrefix(key, HeaderPrefix); ok && len(id) == 8 {
		return collection.TreeID(binary.BigEndian.Uint64(id))
	}
	return 0
}

// IsPageKey reports whether a stored key is that of a page other than a header.
func IsPageKey(key []byte) bool {
	return len(key) == len(PagePrefix)+12 && bytes.HasPrefix(key, PagePrefix)
}

// SplitPageKey is the inverse of PageKey.
func SplitPageKey(key []byte) (collection.TreeID, collection.PageID) {
	if tree := HeaderOf(key); tree != 0 {
		return tree, 0
	}
	name := key[len(PagePrefix):]
	return collection.TreeID(binary.BigEndian.Uint64(name)), collection.PageID(binary.BigEndian.Uint32(name[8:]))
}

// SplitStoredPage returns the seq of the commit that wrote a stored page, and the page's contents.
func SplitStoredPage(value []byte) (seq uint64, page []byte, ok bool) {
	if len(value) < SeqBytes {
		return 0, nil, false
	}
	return binary.BigEndian.Uint64(value), value[SeqBytes:], true
}

// Exports and imports carry a large collection in parts. A part exceeds PartBytes only if it has one element.
const (
	PartBytes    = 128 << 10
	PartElements = 4096
)

// StagingPrefix starts the stored keys in which imports collect their parts. These are the only internal keys that
// transactions claim.
var StagingPrefix = namespace.Internal.Key([]byte("txn/import/"))

// EncodePart returns the inline form of elements, in the order given.
func EncodePart(t collection.Type, elements []collection.Element) []byte {
	c := collection.New(t)
	c.Splice(0, 0, elements...)
	return c.Bytes()
}
