// Package listing pages through the cluster's keys. A [Lister] scans a majority of each partition's replicas and
// keeps the newest entry of each key. The cost of a page is bounded, so many tombstones make pages short.
package listing

import (
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/quorums"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/internal/retention"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
)

const maxBytes = peer.MaxPage // of a page

// Reader is the node's request path.
type Reader interface {
	// DoAll runs operations as a client would.
	DoAll(ctx context.Context, ops []kv.Op) []kv.Result
	// HasExecutor reports whether ReadClaimed may be called.
	HasExecutor() bool
	// ReadClaimed reads stored keys that a transaction has claimed.
	ReadClaimed(ctx context.Context, keys ...[]byte) []kv.Result
}

// Lister lists keys. It is safe for concurrent use.
type Lister struct {
	Self      *member.Self
	Reader    Reader
	Replica   *replica.Replica
	Store     kv.Store
	Retention *retention.Policy
	Memory    *budget.Budget // for the members' pages
	Now       func() int64   // in Unix milliseconds
	// Send runs a call on a member's replica, which may be this node's own.
	Send func(ctx context.Context, m *ring.Member, call *peer.Call) error

	quorums   quorums.Cache
	densities densities
}

// List returns a page of keys as clients see them. A key that a transaction has just deleted is still stored as a
// claim. List fills its place with further keys, for up to listPatience or ctx's soft limit.
func (ls *Lister) List(ctx context.Context, req ListRequest) (Page, error) {
	ls.retain(ctx, &req)
	began := time.Now()
	activity := newActivity(ls.Now())
	page, hasGaps, err := ls.resolvedPage(ctx, req, activity)
	fillsGaps := req.Order != peer.ByHash // Such a page cannot be trimmed, and SCAN allows short pages.
	for rest := req; err == nil && hasGaps && fillsGaps && page.hasRoom(&req); {
		if time.Since(began) > timelimit.Of(listPatience) || timelimit.SoftLimitPassed(ctx) {
			break
		}
		earlier := page.Entries
		rest.Cursor = page.Cursor
		rest.Limit = max(req.Limit-len(earlier), min(4*rest.Limit, scanMin)) // More deleted keys may follow.
		page, hasGaps, err = ls.resolvedPage(ctx, rest, activity)
		page.Entries = slices.Concat(earlier, page.Entries)
		page.trim(&req)
	}
	page.Active = activity.isFound
	return page, err
}

// resolvedPage lists once. hasGaps says that it has removed keys that a transaction has deleted, or has created too late.
func (ls *Lister) resolvedPage(ctx context.Context, req ListRequest, activity *activity) (page Page, hasGaps bool, err error) {
	page, err = ls.retriedPage(ctx, listing{ListRequest: req, activity: activity}, false)
	if err == nil {
		err = ls.checkDeletions(ctx, &req, &page)
	}
	if err == nil {
		hasGaps, err = ls.resolveClaims(ctx, &req, &page)
	}
	if err != nil || req.Rewind == nil {
		return page, hasGaps, err
	}
	isShorter, err := ls.rewind(ctx, &req, &page)
	return page, hasGaps || isShorter, err
}

// Stored is List that leaves claims in place. With internal it also lists internal keys, as database 16.
func (ls *Lister) Stored(ctx context.Context, req ListRequest, internal bool) (Page, error) {
	return ls.retriedPage(ctx, listing{ListRequest: req}, internal)
}

// retriedPage lists again if the ring changes. It sets l.ranges itself.
func (ls *Lister) retriedPage(ctx context.Context, l listing, internal bool) (page Page, err error) {
	err = ls.Self.Retry(ctx, nil, func() error {
		page, err = ls.page(ctx, l, internal)
		return err
	})
	return page, err
}

// page lists under the current ring.
func (ls *Lister) page(ctx context.Context, l listing, internal bool) (Page, error) {
	s, err := ls.Self.ClientState()
	if err != nil {
		return Page{}, err
	}
	if err := ls.checkAge(&l.ListRequest); err != nil {
		return Page{}, err
	}
	if l.Bytes <= 0 || l.Bytes > maxBytes {
		l.Bytes = maxBytes
	}
	l.ranges, err = storedRanges(&l.ListRequest, internal)
	if err != nil || len(l.ranges) == 0 {
		return Page{Complete: err == nil}, err
	}
	if l.Order.Sorted() {
		return ls.sortedPage(ctx, s, l)
	}
	return ls.unsortedPage(ctx, s, &l)
}
