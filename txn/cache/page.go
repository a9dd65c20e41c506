package cache

import (
	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

// Page is a page or the header of a tree. It needs no claim and no validation, because only the executors of
// its tree's journal write it.
type Page struct {
	Slot
	// Unread is set if the attempt overwrites the page without having read it. Entry is then not its true
	// committed state, so the page must leave the cache if the write is rolled back.
	Unread bool
}

// ReadPage returns the page that a read has found.
func ReadPage(name []byte, r *kv.Result) *Page {
	seq, value, ok := format.SplitStoredPage(r.Entry.Value)
	if r.Err != nil || !ok {
		return &Page{Slot: Slot{Entry: kv.Entry{Key: name, Deleted: true}}}
	}
	return &Page{Slot: Slot{Entry: kv.Entry{Key: name, Value: value}, Seq: seq}}
}

// Copy returns a page with the same committed state, for another cache.
func (p *Page) Copy() *Page { return &Page{Slot: Slot{Entry: p.Entry, Seq: p.Seq}, Unread: p.Unread} }

// Tree returns the tree that the page belongs to.
func (p *Page) Tree() collection.TreeID {
	tree, _ := format.SplitPageKey(p.Entry.Key)
	return tree
}

// AddPage adds a page that is not cached.
func (c *Cache) AddPage(p *Page) {
	c.Pages[p.Name()] = p
	c.countPage(p, 1)
}

// countPage adds a page to the sums if sign is 1, and subtracts it if sign is -1.
func (c *Cache) countPage(p *Page, sign int) {
	c.PageBytes += sign * p.Size()
	if p.Dirty {
		c.DirtyBytes += sign * p.Size()
	}
}

// DropPage forgets a page, unless another slot has replaced it.
func (c *Cache) DropPage(p *Page) {
	if c.Pages[string(p.Entry.Key)] == p {
		delete(c.Pages, string(p.Entry.Key))
		c.countPage(p, -1)
	}
}

// UndoPage restores an earlier write of the attempt. If that is nil, the page is unchanged again.
func (c *Cache) UndoPage(p *Page, earlier *kv.Entry) {
	p.Next = earlier
	if earlier == nil && p.Unread {
		c.DropPage(p)
	}
}

// CommitPage makes the attempt's write the committed state.
func (c *Cache) CommitPage(p *Page, seq uint64) {
	if invariant.Enabled {
		p.checkCommit(seq)
	}
	c.replacePage(p, p.Next, seq)
	p.Next = nil
	p.Unread = false
}

// RedoPage applies a logged change, unless the page has it already.
func (c *Cache) RedoPage(p *Page, it *format.Item) {
	if e, ok := p.patched(it); ok {
		c.replacePage(p, &e, it.Seq)
	}
}

func (c *Cache) replacePage(p *Page, e *kv.Entry, seq uint64) {
	c.countPage(p, -1)
	p.replace(e, seq)
	c.countPage(p, 1)
}

// PageStored records that the stores have a dirty page's committed state.
func (c *Cache) PageStored(p *Page) {
	p.Dirty = false
	c.DirtyBytes -= p.Size()
	if p.Entry.Deleted {
		c.DropPage(p)
	}
}

// Trim evicts clean pages above a limit. It chooses them at random, but takes recently used ones last.
func (c *Cache) Trim(limit int) {
	const recent = 64 // attempts
	if c.PageBytes <= limit || c.PageBytes-c.DirtyBytes < limit/8 {
		return
	}
	for _, spared := range [...]uint64{recent, 0} {
		for _, p := range c.Pages {
			if c.PageBytes <= limit-limit/8 {
				return
			}
			if !p.Dirty && p.Next == nil && c.Attempt-p.Touched >= spared {
				c.DropPage(p)
			}
		}
	}
}

// DropUnwritten drops the pages that a background run has only read, once they exceed a limit. That lets it pass
// over a collection that is larger than memory. In its cache, DirtyBytes counts the pages that have stayed.
func (c *Cache) DropUnwritten(limit int) {
	if c.PageBytes-c.DirtyBytes <= limit {
		return
	}
	for _, p := range c.Pages {
		if p.Next == nil {
			c.DropPage(p)
		}
	}
	c.DirtyBytes = c.PageBytes
}
