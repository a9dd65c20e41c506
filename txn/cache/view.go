package cache

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/collection"
)

// View keeps the trees of a background run as they were when the run opened them. It holds the pages that the
// stores lack, or may have lost since. The run's goroutine may call Get, Bytes and Lost.
type View struct {
	bytes atomic.Int64
	lost  atomic.Bool

	// Only the executor's goroutine uses trees and changed.
	trees   []collection.TreeID
	changed bool

	mu sync.Mutex // guards pages
	// pages has nil for a page that was overwritten without having been read.
	pages map[string]*Page
}

// NewView returns a view of no trees.
func NewView() *View { return &View{pages: map[string]*Page{}} }

// Bytes returns the memory that only the view holds.
func (v *View) Bytes() int { return int(v.bytes.Load()) }

// Lost reports whether a tree is going to another journal, which will not save its pages.
func (v *View) Lost() bool { return v.lost.Load() }

// Changed reports whether a commit has changed one of the trees, or one is lost.
func (v *View) Changed() bool { return v.changed }

// Get returns a copy of a saved page. That is nil, with saved set, if the page's old state is lost.
func (v *View) Get(name string) (p *Page, saved bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	p, saved = v.pages[name]
	if p != nil {
		p = p.Copy()
	}
	return p, saved
}

// save keeps a page's committed state, unless the view has an earlier one.
func (v *View) save(p *Page) {
	v.mu.Lock()
	defer v.mu.Unlock()
	name := p.Name()
	if _, saved := v.pages[name]; saved {
		return
	}
	if p.Unread {
		v.pages[name] = nil
	} else {
		v.pages[name] = p.Copy()
	}
	v.bytes.Add(SlotBytes)
}

// Views holds the open views of each tree.
type Views map[collection.TreeID][]*View

// Open adds trees to a view, with their pages in c. It removes from trees those that the view has already.
func (all Views) Open(v *View, trees map[collection.TreeID]bool, c *Cache) {
	for tree := range trees {
		if slices.Contains(all[tree], v) {
			delete(trees, tree)
			continue
		}
		all[tree] = append(all[tree], v)
		v.trees = append(v.trees, tree)
	}
	if len(trees) == 0 {
		return
	}
	for _, p := range c.Pages {
		if trees[p.Tree()] {
			v.save(p)
		}
	}
}

// Close stops keeping a view, which may be nil.
func (all Views) Close(v *View) {
	if v == nil {
		return
	}
	for _, tree := range v.trees {
		all[tree] = slices.DeleteFunc(all[tree], func(other *View) bool { return other == v })
		if len(all[tree]) == 0 {
			delete(all, tree)
		}
	}
}

// BeforeCommit must be called for each page that a commit is about to change in the cache.
func (all Views) BeforeCommit(p *Page) {
	if len(all) == 0 {
		return
	}
	for _, v := range all[p.Tree()] {
		v.changed = true
		v.bytes.Add(int64(len(p.Entry.Value))) // the cache no longer shares the value
		v.save(p)
	}
}

// Lose ends the views of a tree that leaves the journal.
func (all Views) Lose(tree collection.TreeID) {
	for _, v := range all[tree] {
		v.changed = true
		v.lost.Store(true)
	}
}
