package node

import (
	"context"

	"github.com/thunderdb/thunderdb/node/internal/listing"
)

// This file is the API for pages that show each transaction wholly or not at all.

type (
	// Span is a contiguous part of a listing.
	Span = listing.Span
	// Past is how some keys were before transactions changed them.
	Past = listing.Past
)

// PageSource returns the pages of a listing.
type PageSource func(context.Context, ListRequest) (Page, error)

// PageBuilder makes one page from any number of listings. Each must be in the order of the first, and within what that
// and its following pages would list. None may follow one that is Truncated. A builder may be called several times.
type PageBuilder func(ctx context.Context, req ListRequest, list PageSource) (Page, error)

// From returns the pages that the builder makes of a source's listings, without regard to transactions.
func (build PageBuilder) From(list PageSource) PageSource {
	return func(ctx context.Context, req ListRequest) (Page, error) { return build(ctx, req, list) }
}

// Lister is what a [TransactionLayer] builds pages from.
type Lister interface {
	List(ctx context.Context, req ListRequest) (Page, error)
	// Span returns all that a request and its following pages would list.
	Span(req *ListRequest) (Span, error)
}

// Atomic returns the pages that build makes. The listings of one page show each transaction wholly or not at all, and
// every one that was acknowledged before the call. Requests must not set Since, From or the order ByPosition.
func (n *Node) Atomic(build PageBuilder) PageSource {
	if n.layer == nil {
		return build.From(n.List)
	}
	return func(ctx context.Context, req ListRequest) (Page, error) {
		return n.layer.BuildPage(ctx, &n.lister, req, build)
	}
}
