package watch

import (
	"cmp"
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/node"
)

// Many watchers of a prefix often start together, and each needs a listing that begins after it has subscribed. So
// those that ask for a page while it is being listed share the next listing of that page.

// pageID identifies a page of a watcher's scan.
type pageID struct {
	scope  Scope
	since  int64
	cursor string
}

// sharedPage is the result of one listing. Its fields are immutable once done is closed.
type sharedPage struct {
	done     chan struct{}
	keys     []string
	cursor   string
	complete bool
	err      error
}

// requestPage returns the next listing of a page. The caller holds Hub.mu.
func (s *session) requestPage(id pageID) *sharedPage {
	page, running := s.pages[id]
	if page == nil {
		page = &sharedPage{done: make(chan struct{})}
		s.pages[id] = page
	}
	if !running {
		s.hub.running.Go(func() { s.servePage(id) })
	}
	return page
}

// servePage lists a page for as long as watchers ask for it.
func (s *session) servePage(id pageID) {
	for page := s.takePage(id); page != nil; page = s.takePage(id) {
		req := node.ListRequest{DB: int(id.scope.DB), Prefix: []byte(id.scope.Key), Since: id.since, Cursor: id.cursor}
		page.keys, page.complete, page.err = s.list(s.ctx, &req, mayHaveChanged)
		page.cursor = req.Cursor
		close(page.done)
	}
}

func (s *session) takePage(id pageID) *sharedPage {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	page := s.pages[id]
	if page == nil {
		delete(s.pages, id)
	} else {
		s.pages[id] = nil
	}
	return page
}

// awaitPage adds a page to the scan that has asked for it.
func (w *Watcher) awaitPage(ctx context.Context, sc *scan) error {
	select {
	case <-sc.page.done:
	case <-ctx.Done():
		return ctx.Err()
	}
	w.s.hub.mu.Lock()
	defer w.s.hub.mu.Unlock()
	sleep.Wake(w.wake)
	page := sc.page
	sc.page = nil
	if errors.Is(page.err, node.ErrSince) {
		w.restart(0)
		return nil
	}
	sc.cursor = page.cursor
	sc.listed = page.complete
	if !sc.silent {
		sc.keys = page.keys
	}
	return cmp.Or(w.err, page.err)
}
