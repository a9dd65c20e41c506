package keytable

import "sync"

const (
	// growLoad is the load from which a full page makes its shard grow. Below it, the page evicts.
	growLoad = 0.75
	// shrinkLoad is the load below which a shard is halved.
	shrinkLoad = 0.25
)

// shard is a part of a table that is locked and resized by itself.
type shard struct {
	table *Table

	mu    sync.Mutex // guards what follows
	pages []page
	count int // of the records in all pages
	bytes int // their size
}

// find returns the page and the index of a key's record.
func (s *shard) find(h hash, key []byte) (p *page, i int, found bool) {
	if len(s.pages) == 0 {
		return nil, 0, false
	}
	p = &s.pages[h.page(len(s.pages))]
	i, found = p.find(h.tag(), key)
	return p, i, found
}

func (s *shard) add(p *page, h hash, key, value []byte, state slot) {
	p.add(h.tag(), key, value, state)
	s.count++
	s.bytes += recordSize(key, value)
}

func (s *shard) remove(p *page, i int) {
	s.bytes -= p.remove(i)
	s.count--
}

// load returns the used share of the space or of the slots, whichever is higher. There must be a page.
func (s *shard) load() float64 {
	return max(float64(s.bytes)/pageData, float64(s.count)/pageSlots) / float64(len(s.pages))
}

// pageFor returns the page for a new record, after growing the shard if that is useful and allowed. The
// record may still not fit. It returns nil if the limit allows no page.
func (s *shard) pageFor(h hash, size int) *page {
	pages := len(s.pages)
	crowded := pages == 0 || (!s.pages[h.page(pages)].fits(size) && s.load() >= growLoad)
	if limit := int(s.table.shardPages.Load()); crowded && pages < limit {
		s.resize(min(limit, pages+1+pages/3))
	}
	if len(s.pages) == 0 {
		return nil
	}
	return &s.pages[h.page(len(s.pages))]
}

// resize moves the records to a new number of pages, and drops those that do not fit.
func (s *shard) resize(pages int) {
	old := s.pages
	if pages == len(old) {
		return
	}
	s.table.cfg.Resized(int64(pages-len(old)) * pageSize)
	s.pages = make([]page, pages)
	s.count = 0
	s.bytes = 0
	if pages == 0 {
		return
	}
	s.copyFrom(old, referenced) // first, so that the others are dropped before them
	s.copyFrom(old, 0)
}

// copyFrom adds the records of other pages that are in a state, as far as they fit.
func (s *shard) copyFrom(pages []page, state slot) {
	for n := range pages {
		from := &pages[n]
		for i := range int(from.count) {
			if from.slots[i]&referenced != state {
				continue
			}
			key, value := from.record(i)
			h := hash(s.table.cfg.Hash(key))
			if to := &s.pages[h.page(len(s.pages))]; to.fits(recordSize(key, value)) {
				s.add(to, h, key, value, state)
			}
		}
	}
}
