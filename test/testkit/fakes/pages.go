package fakes

import (
	"fmt"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
)

// This file implements collection.Pages in memory, for tests.

// Pages is an in-memory collection.Pages. It returns an error for any use of a page that is not
// allocated. It is not safe for concurrent use.
type Pages struct {
	// OnRead, if set, replaces the result of reading a page.
	OnRead func(id collection.PageID, data []byte) ([]byte, error)
	// OnPrefetch, if set, is called for each Prefetch.
	OnPrefetch func(ids []collection.PageID)
	// Reads counts the calls of Page, and Writes those of NewPage, SetPage and FreePage.
	Reads, Writes int

	limits   collection.Limits
	trees    map[collection.TreeID]map[collection.PageID][]byte
	lastTree collection.TreeID
	lastPage collection.PageID
}

// NewPages returns empty Pages. A pageSize of 0 selects the default.
func NewPages(limits collection.Limits, pageSize int) *Pages {
	limits.Page = pageSize
	return &Pages{limits: limits, trees: map[collection.TreeID]map[collection.PageID][]byte{}}
}

// Limits implements collection.Pages.
func (p *Pages) Limits() collection.Limits { return p.limits }

// NoteDamage implements collection.Pages.
func (*Pages) NoteDamage(collection.TreeID) {}

// NewTree implements collection.Pages.
func (p *Pages) NewTree() collection.TreeID {
	p.lastTree++
	p.trees[p.lastTree] = map[collection.PageID][]byte{}
	return p.lastTree
}

func (p *Pages) find(tree collection.TreeID, id collection.PageID) ([]byte, error) {
	data, found := p.trees[tree][id]
	if !found {
		return nil, fmt.Errorf("tree %d has no page %d", tree, id)
	}
	return data, nil
}

// Page implements collection.Pages.
func (p *Pages) Page(tree collection.TreeID, id collection.PageID) ([]byte, error) {
	p.Reads++
	data, err := p.find(tree, id)
	if err == nil && p.OnRead != nil {
		return p.OnRead(id, data)
	}
	return data, err
}

// Prefetch implements collection.Pages.
func (p *Pages) Prefetch(_ collection.TreeID, ids ...collection.PageID) {
	if p.OnPrefetch != nil {
		p.OnPrefetch(ids)
	}
}

// NewPage implements collection.Pages.
func (p *Pages) NewPage(tree collection.TreeID) (collection.PageID, error) {
	p.Writes++
	if p.trees[tree] == nil {
		return 0, fmt.Errorf("there is no tree %d", tree)
	}
	p.lastPage++
	p.trees[tree][p.lastPage] = nil
	return p.lastPage, nil
}

// SetPage implements collection.Pages.
func (p *Pages) SetPage(tree collection.TreeID, id collection.PageID, data []byte) error {
	p.Writes++
	_, err := p.find(tree, id)
	if err == nil {
		p.trees[tree][id] = data
	}
	return err
}

// FreePage implements collection.Pages.
func (p *Pages) FreePage(tree collection.TreeID, id collection.PageID) error {
	p.Writes++
	_, err := p.find(tree, id)
	delete(p.trees[tree], id)
	return err
}

// Live returns the number of pages in a tree, and their bytes.
func (p *Pages) Live(tree collection.TreeID) (pages, size int) {
	for _, data := range p.trees[tree] {
		size += len(data)
	}
	return len(p.trees[tree]), size
}

// Sweep frees all trees but the given ones.
func (p *Pages) Sweep(keep ...collection.TreeID) {
	maps.DeleteFunc(p.trees, func(id collection.TreeID, _ map[collection.PageID][]byte) bool { return !slices.Contains(keep, id) })
}
