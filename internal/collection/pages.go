package collection

import (
	"bytes"
	"encoding/binary"

	"github.com/thunderdb/thunderdb/kv"
)

// formatTree starts the value of a collection whose elements are in pages. Its TreeID follows, big-endian.
const formatTree = 2

// TreeID identifies the pages of one large collection. It is never zero and never reused.
type TreeID uint64

// PageID identifies a page within its tree. It is never zero.
type PageID uint32

// Pages stores the pages of large collections within one transaction. After any error the whole
// transaction is discarded, and it may run again.
type Pages interface {
	// Limits says when a collection moves into pages.
	Limits() Limits
	// NewTree returns a tree without pages. A tree that no key refers to is freed automatically.
	NewTree() TreeID
	// Page returns a page, which the caller must not modify.
	Page(tree TreeID, id PageID) ([]byte, error)
	// Prefetch announces pages that will be read, so that they are fetched together.
	Prefetch(tree TreeID, ids ...PageID)
	// NewPage returns an unused ID, which the caller must pass to SetPage.
	NewPage(tree TreeID) (PageID, error)
	// SetPage stores a page without copying it.
	SetPage(tree TreeID, id PageID, data []byte) error
	// FreePage releases a page, which need not have been read.
	FreePage(tree TreeID, id PageID) error
	// NoteDamage reports that a tree was found damaged.
	NoteDamage(tree TreeID)
}

// Limits are the sizes in bytes above which a collection does not stay inline.
type Limits struct {
	// Soft applies to collections of many elements, whose commands would otherwise get slow.
	Soft int
	// Hard applies to all collections, and is also the largest element.
	Hard int
	// Rewrite, unless it is 0, applies to a collection that is changed in small steps or by a transaction.
	// One that is only ever replaced whole stays inline, where any replica can serve it, up to eight times that size.
	Rewrite int
	// Page, unless it is 0, makes leaves and branches smaller than usual, which lets tests reach deep trees with few
	// elements. Readers need not know it.
	Page int
}

const (
	// manyElements is the count above which Limits.Soft applies.
	manyElements = 32
	// rewriteFactor is the ratio of a collection's size to a small update, and to Limits.Rewrite at most.
	rewriteFactor = 8
)

// exceedsRewrite reports whether the Rewrite limit is set and size is above it.
func (l Limits) exceedsRewrite(size int) bool { return l.Rewrite > 0 && size > l.Rewrite }

// Exceeded reports whether an entry is an inline collection that belongs in pages.
func (l Limits) Exceeded(e *kv.Entry) bool {
	always := len(e.Value) > l.Hard || l.exceedsRewrite(len(e.Value)/rewriteFactor)
	isSmall := !always && len(e.Value) <= l.Soft
	if isSmall || !TypeOf(e.ContentType).isCollection() || IsStub(e.Value) {
		return false
	}
	count, _ := binary.Uvarint(e.Value[1:])
	return always || count > manyElements
}

// Costly reports whether an update with arguments of some size has rewritten far more than it has changed,
// so that its collection belongs in pages.
func (l Limits) Costly(old, next *kv.Entry, argBytes int) bool {
	return l.Rewrite > 0 && len(next.Value) > max(l.Rewrite, rewriteFactor*argBytes) && old != nil &&
		TypeOf(next.ContentType).isCollection() && !bytes.Equal(old.Value, next.Value)
}

// TreeOf returns the tree that an entry refers to, or zero.
func TreeOf(e *kv.Entry) TreeID {
	if len(e.Value) < 9 || e.Value[0] != formatTree || !TypeOf(e.ContentType).isCollection() {
		return 0
	}
	return TreeID(binary.BigEndian.Uint64(e.Value[1:]))
}
