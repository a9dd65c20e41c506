// Package rewind makes a page of a listing show each transaction wholly or not at all. docs/design/transactions.md
// explains the protocol, and package pagemodel checks it.
//
// A [Reader] first builds the page as usual. If transactions may have written its keys meanwhile, it builds the page
// again in a snapshot: the executors' [Recorder]s save keys before they change, and each scan is corrected with those.
// No step waits for a batch, or makes one wait.
package rewind

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/internal/txn/format"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// tombstonesStay is how long a new tombstone is certain to exist. A slower listing can miss that a key has changed.
const tombstonesStay = skew.MinGrace - skew.WriteLag

var errUnsettled = fmt.Errorf("list keys: %w: a transaction executor keeps committing, but does not say which keys it changes", peer.ErrUnavailable)

// Node is the node of a Reader.
type Node interface {
	Name() string
	Now() int64
	AdvanceClock(to uint64) uint64
	MajorityUp(key []byte) bool
	DoAll(ctx context.Context, ops []kv.Op) []kv.Result
	SendOn(ctx context.Context, name string, channel uint8, message []byte) ([]byte, error)
}

// Reader builds pages. It is safe for concurrent use.
type Reader struct {
	Node Node
	// Receive answers the messages to this node.
	Receive func(ctx context.Context, message []byte) ([]byte, error)

	known knownJournals
}

// firstPass notes what the listings of a page's first build have met.
type firstPass struct {
	lister node.Lister
	// first is the request of the first listing. All others are within its span.
	first    node.ListRequest
	listings int
	isActive bool
}

func (p *firstPass) list(ctx context.Context, req node.ListRequest) (node.Page, error) {
	if p.listings == 0 {
		p.first = req
	}
	p.listings++
	page, err := p.lister.List(ctx, req)
	p.isActive = p.isActive || page.Active
	return page, err
}

// Read returns the page that build makes of req, as [node.Node.Atomic] describes it.
func (r *Reader) Read(ctx context.Context, lister node.Lister, req node.ListRequest, build node.PageBuilder) (node.Page, error) {
	began := time.Now()
	beganMillis := r.Node.Now()
	pass := firstPass{lister: lister}
	page, err := build(ctx, req, pass.list)
	isQuiet := !pass.isActive && time.Since(began) < tombstonesStay
	isNeedless := req.AtomicOnlyIfComplete && !page.Complete
	if err != nil || isQuiet || isNeedless {
		return page, err
	}

	heads, err := r.readHeads(ctx)
	if err != nil {
		return node.Page{}, err
	}
	executors := heads.activeSince(beganMillis)
	if len(executors) == 0 && !heads.anyDown() {
		return page, nil
	}
	span, err := lister.Span(&pass.first)
	if err != nil {
		return node.Page{}, err
	}
	s := &snapshot{reader: r, lister: lister, span: span, withValues: req.Values}
	responsive, wereQuiet := s.probe(ctx, executors, began)
	if wereQuiet && !heads.anyDown() { // A journal may have failed during the first build, after a commit.
		return page, nil
	}
	return r.readInSnapshot(ctx, s, heads, responsive, func() (node.Page, error) { return build(ctx, req, s.list) })
}

// readInSnapshot builds the page until the snapshot has covered all journals that have committed meanwhile. It
// starts with some executors, and with heads that were read before.
func (r *Reader) readInSnapshot(ctx context.Context, s *snapshot, before heads, executors []executor, build func() (node.Page, error)) (node.Page, error) {
	backoff := sleep.Backoff{First: time.Millisecond, Max: format.Period}
	for try := 0; ; try++ {
		s.open(ctx, executors)
		page, err := build()

		var closing sync.WaitGroup
		closing.Go(func() { s.close(ctx) })
		var after heads
		if err == nil {
			after, err = r.readHeads(ctx)
		}
		closing.Wait()
		if err != nil {
			return node.Page{}, err
		}
		if s.covers(before, after) {
			return page, nil
		}

		if !sleep.For(ctx, backoff.Delay(try)) {
			return node.Page{}, errUnsettled
		}
		before = after
		executors = after.executors() // Otherwise idle journals could wake up in turn, and spoil each try.
	}
}
