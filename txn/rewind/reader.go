// Package rewind makes a page of a listing show each transaction wholly or not at all. docs/design/transactions.md
// explains the protocol, and package pagemodel checks it.
//
// A [Reader] first builds the page as usual. If transactions may have written its keys meanwhile, it builds the page
// again in a snapshot: the executors' [Recorder]s save keys before they change, and each scan is corrected with those.
// No step waits for a batch, or makes one wait.
package rewind

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn/format"
)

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

// errNeedsSnapshot ends the first build of a long listing, whose further pages would be listed in vain.
var errNeedsSnapshot = errors.New("transactions have written keys of the listing")

// firstPass is the first build of a page, which needs no snapshot unless transactions write its keys meanwhile.
type firstPass struct {
	reader *Reader
	lister node.Lister
	req    *node.ListRequest

	began       time.Time
	beganMillis int64
	// first is the request of the first listing. All others are within its span.
	first    node.ListRequest
	listings int
	isActive bool

	// snapshot is nil unless the page must be built again. That starts from heads and executors.
	snapshot  *snapshot
	heads     heads
	executors []executor
}

func (p *firstPass) list(ctx context.Context, req node.ListRequest) (node.Page, error) {
	if p.listings == 0 {
		p.first = req
	} else if p.req.AllNames {
		if err := p.check(ctx); err != nil {
			return node.Page{}, err
		}
	}
	p.listings++
	page, err := p.lister.List(ctx, req)
	p.isActive = p.isActive || page.Active
	return page, err
}

// check returns errNeedsSnapshot unless the listings so far show each transaction wholly or not at all.
func (p *firstPass) check(ctx context.Context) error {
	if !p.isActive && time.Since(p.began) < skew.TombstoneStay {
		return nil
	}
	heads, err := p.reader.readHeads(ctx)
	if err != nil {
		return err
	}
	executors := heads.activeSince(p.beganMillis)
	if len(executors) == 0 && !heads.anyDown() {
		return nil
	}
	span, err := p.lister.Span(&p.first)
	if err != nil {
		return err
	}
	s := &snapshot{reader: p.reader, lister: p.lister, span: span, withValues: p.req.Values, onlyNames: p.req.AllNames}
	responsive, wereQuiet := s.probe(ctx, executors, p.began)
	if wereQuiet && !heads.anyDown() { // A journal may have failed during the first build, after a commit.
		return nil
	}
	p.snapshot = s
	p.heads = heads
	p.executors = responsive
	return errNeedsSnapshot
}

// Read returns the page that build makes of req, as [node.Node.Atomic] describes it.
func (r *Reader) Read(ctx context.Context, lister node.Lister, req node.ListRequest, build node.PageBuilder) (node.Page, error) {
	pass := firstPass{reader: r, lister: lister, req: &req, began: time.Now(), beganMillis: r.Node.Now()}
	page, err := build(ctx, req, pass.list)
	if err == nil {
		err = pass.check(ctx)
	}
	if s := pass.snapshot; s != nil {
		return r.readInSnapshot(ctx, s, pass.heads, pass.executors, func() (node.Page, error) { return build(ctx, req, s.list) })
	}
	if err != nil {
		return node.Page{}, err
	}
	return page, nil
}

// readInSnapshot builds the page until the snapshot has covered all journals that have committed meanwhile. It
// starts with some executors, and with heads that were read before.
func (r *Reader) readInSnapshot(ctx context.Context, s *snapshot, before heads, executors []executor, build func() (node.Page, error)) (node.Page, error) {
	backoff := sleep.Backoff{First: time.Millisecond, Max: format.Period}
	began := time.Now()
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

		hasTriedLong := try > 0 && time.Since(began) > timelimit.Of(format.RequestTimeout) // A long listing has a late deadline.
		if hasTriedLong || !sleep.For(ctx, backoff.Delay(try)) {
			return node.Page{}, errUnsettled
		}
		before = after
		executors = after.executors() // Otherwise idle journals could wake up in turn, and spoil each try.
	}
}
