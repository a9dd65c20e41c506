package httpapi

import (
	"bytes"
	"errors"
	"net/http"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/clientmem"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/internal/httpconn"
	"github.com/thunderdb/thunderdb/internal/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// A collection's stored bytes and reserved content type never cross this API. Reads convert them with
// package jsonvalue. Writes either pass checkContentType, which rejects the reserved types, or are
// built from validated elements by parseCollection or a txn.Import.

// elementBytes is about what one element or argument takes while it is parsed, besides its own bytes.
const elementBytes = 128

// parseMemory estimates the memory for parsing an array or object.
func parseMemory(doc []byte) int { return elementBytes * bytes.Count(doc, []byte(",")) }

// servedSize returns an upper bound for the size of an entry's value as clients see it.
func servedSize(e *kv.Entry) int {
	if collection.TypeOf(e.ContentType) == collection.String {
		return len(e.Value)
	}
	return jsonvalue.Expansion * len(e.Value)
}

func parseType(name string) (collection.Type, error) {
	t, ok := collection.ParseType(name)
	if !ok {
		return t, invalid("type %.64q: want string, hash, list, set, zset or stream", name)
	}
	return t, nil
}

// parseCollection returns the stored form of a collection's JSON. reserve takes memory, and releases
// it if called with a negative number.
func (s *Server) parseCollection(t collection.Type, doc []byte, reserve func(bytes int) error) ([]byte, error) {
	if err := feature.Check(s.node, feature.Collections, "storing a "+t.String()); err != nil {
		return nil, err
	}
	doc, err := jsonText(doc)
	if err != nil {
		return nil, badRequest(err)
	}
	if n := parseMemory(doc); n > clientmem.Small && t != collection.List {
		if err := reserve(n); err != nil {
			return nil, err
		}
		defer func() { _ = reserve(-n) }() // releasing cannot fail
	}
	value, err := jsonvalue.ParseCollection(t, doc, s.limits.Value)
	switch {
	case errors.Is(err, kv.ErrTooLarge):
		return nil, tooLarge(t.String(), -1, s.limits.Value)
	case err != nil:
		return nil, badRequest(err)
	}
	return value, nil
}

// parseInline is parseCollection, but reports a collection that belongs in pages instead of parsing
// it, if the cluster runs transactions.
func (s *Server) parseInline(t collection.Type, doc []byte, reserve func(bytes int) error) (value []byte, large bool, err error) {
	layer := txn.Of(s.node)
	if len(doc) > s.limits.Value && layer.Enabled() == nil {
		return nil, true, nil
	}
	value, err = s.parseCollection(t, doc, reserve)
	large = errors.Is(err, client.ErrTooLarge) || err == nil && layer.Outgrown(&kv.Entry{Value: value, ContentType: t.ContentType()})
	if large && layer.Enabled() == nil {
		return nil, true, nil
	}
	return value, false, err
}

// largeDocument is the least limit for the JSON of a collection on a node that has transactions.
const largeDocument = 16 << 20

// documentLimit returns the limit for a collection's JSON, given that for inline collections.
func (s *Server) documentLimit(inline int) int {
	if txn.Of(s.node) == nil {
		return inline
	}
	return max(2*inline, largeDocument) // a field and its value may each be as large as a value
}

// readCollection reads the body of a PUT with ?type= into b and, unless it is large, into x.op.
func (s *Server) readCollection(r *http.Request, b *body, x *exchange) (large bool, err error) {
	if err := s.readBody(r, b, "JSON", s.documentLimit(jsonvalue.Expansion*s.limits.Value)); err != nil {
		return false, err
	}
	b.room.Conn, x.op.ContentType = httpconn.Of(r), x.typ.ContentType()
	x.op.Value, large, err = s.parseInline(x.typ, b.bytes, s.reserver(r, &b.room))
	return large, err
}

// putLarge performs the PUT of a collection that belongs in pages.
func (s *Server) putLarge(r *http.Request, x *exchange, doc []byte) (reply node.Reply) {
	ctx, cancel := loading(r)
	defer cancel()
	in := txn.Of(s.node).Import(namespace.ID(0).Key(x.key), x.typ, x.op.If, "", 0)
	if reply.Err = addElements(ctx, in, x.typ, doc); reply.Err == nil {
		reply.Result = in.Commit(ctx, x.op.Expires)
	}
	if reply.Err != nil {
		in.Discard(ctx)
		reply.Err = failure{err: importError(reply.Err), key: x.key, write: true}
	}
	return reply
}

// onStrings returns a function that is like f, but refuses collections.
func onStrings(f kv.Func) kv.Func {
	return func(old *kv.Entry, args [][]byte, now int64) (*kv.Entry, []byte, error) {
		if old != nil {
			if t := collection.TypeOf(old.ContentType); t != collection.String {
				return nil, nil, kv.Refusal("the key holds a " + t.String() + ", and add and append need a string; use POST /v1/command")
			}
		}
		return f(old, args, now)
	}
}
