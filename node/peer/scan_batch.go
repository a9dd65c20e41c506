package peer

import (
	"context"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/stack"
	"github.com/thunderdb/thunderdb/kv"
)

// A session serves the scans of a frame in turn, because a goroutine costs as much as a scan that needs no disk. If they take
// longer than scanAlone, helpers take the remaining ones, so that their waits for the disk overlap.
const (
	scanAlone   = time.Millisecond
	scanHelpers = 15
	// scanHelperMemory is what a helper reserves for a page, which is held both decoded and encoded.
	scanHelperMemory = 2 * BriefBytes
)

// scanBatch serves operations of the lane Scans; see scan_brief.go.
type scanBatch struct {
	server  *Server
	ops     []kv.Op
	results []kv.Result

	mu   sync.Mutex // guards the fields below
	next int        // the first operation that has not started
	room int        // bytes left for pages
}

// serveScans serves operations until their pages have room bytes, and defers the others with ErrLater.
func (s *Server) serveScans(ctx context.Context, ops []kv.Op, results []kv.Result, room int) {
	b := &scanBatch{server: s, ops: ops, results: results, room: room}
	if len(ops) == 1 {
		b.work(ctx)
		return
	}
	helped := make(chan struct{})
	late := time.AfterFunc(scanAlone, func() {
		defer close(helped)
		b.help(ctx)
	})
	b.work(ctx)
	if !late.Stop() {
		<-helped
	}
	kv.FailAll(results[b.next:], ErrLater)
}

// help runs as many helpers as there are waiting scans and memory for, and waits for them.
func (b *scanBatch) help(ctx context.Context) {
	memory := b.server.cfg.Memory.Replica
	var helpers sync.WaitGroup
	var held int64
	for range min(b.waiting(), scanHelpers) {
		if !memory.TryAcquire(scanHelperMemory) {
			break
		}
		held += scanHelperMemory
		helpers.Go(func() {
			stack.GrowForStore()
			b.work(ctx)
		})
	}
	helpers.Wait()
	memory.Release(held)
}

// work serves scans until none may start.
func (b *scanBatch) work(ctx context.Context) {
	for at, ok := b.take(0); ok; at, ok = b.take(len(b.results[at].Entry.Value)) {
		result := &b.results[at]
		result.Entry.Value, result.Err = b.server.serveScan(ctx, b.ops[at].Key)
	}
}

// take counts the bytes of the caller's last page, and returns the index of the next scan if there is room for it.
func (b *scanBatch) take(used int) (at int, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.room -= used
	if b.next == len(b.ops) || b.room <= 0 {
		return 0, false
	}
	b.next++
	return b.next - 1, true
}

// waiting returns the number of scans that have not started.
func (b *scanBatch) waiting() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.ops) - b.next
}

// serveScan answers an encoded request with an encoded page.
func (s *Server) serveScan(ctx context.Context, encoded []byte) ([]byte, error) {
	req, err := decodeScanRequest(encoded)
	if err != nil {
		return nil, err
	}
	req.Bytes = min(req.Bytes, MaxPage)
	req.Brief = true
	page, err := s.handler.Scan(ctx, req)
	if err != nil {
		return nil, err
	}
	return encodeScanPage(&page), nil
}
