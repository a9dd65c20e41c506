package service

import (
	"bytes"
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// This file stores collections that clients give as JSON.

const (
	// ElementBytes is about what one element or argument takes while it is parsed, besides its own bytes.
	ElementBytes = 128
	// largeDocument is the least limit for the JSON of a collection on a node that has transactions.
	largeDocument = 16 << 20
	// baseDocument is above the limit that values of 1 MiB get.
	baseDocument = 19 << 20
	// inlineDocument is the most JSON that is parsed at once where it can be imported element by element.
	inlineDocument = 1 << 20
)

// ParseMemory estimates the memory for parsing a JSON array or object.
func ParseMemory(doc []byte) int { return ElementBytes * bytes.Count(doc, []byte(",")) }

// ParseType returns the type with a name.
func ParseType(name string) (collection.Type, error) {
	t, ok := collection.ParseType(name)
	if !ok {
		return t, validate.Invalid("type %.64q: want string, hash, list, set, zset or stream", name)
	}
	return t, nil
}

// DocumentLimit returns the limit for a collection's JSON, given that for inline collections.
func (s *Service) DocumentLimit(inline int) int {
	limit := max(2*inline, largeDocument) // a field and its value may each be as large as a value
	if s.Sizes.Automatic != nil {
		// The node's memory was only checked for one value, whose every byte may be a 6-byte escape.
		// An export writes at most three bytes for each, so this also fits its fields with their values.
		limit = min(limit, max(7*s.Value, baseDocument))
	}
	return limit
}

// ParseCollection returns the stored form of a collection's JSON, or reports that it is large and needs an
// import into pages. reserve takes memory, and releases it if called with a negative number.
func (s *Service) ParseCollection(t collection.Type, doc []byte, reserve func(bytes int) error) (value []byte, large bool, err error) {
	if len(doc) > min(s.Value, inlineDocument) {
		return nil, true, s.Transactions.Enabled()
	}
	value, err = s.parseInline(t, doc, reserve)
	outgrown := err == nil && s.Transactions.Outgrown(&kv.Entry{Value: value, ContentType: t.ContentType()})
	if outgrown || errors.Is(err, client.ErrTooLarge) {
		return nil, true, s.Transactions.Enabled()
	}
	return value, false, err
}

func (s *Service) parseInline(t collection.Type, doc []byte, reserve func(bytes int) error) ([]byte, error) {
	doc, err := jsonvalue.CheckText(doc)
	if err != nil {
		return nil, validate.BadRequest(err)
	}
	if n := ParseMemory(doc); n > clientmem.Small && t != collection.List {
		if err := reserve(n); err != nil {
			return nil, err
		}
		defer func() { _ = reserve(-n) }() // releasing cannot fail
	}
	value, err := jsonvalue.ParseCollection(t, doc, s.MaxValue())
	if errors.Is(err, kv.ErrTooLarge) {
		return nil, validate.TooLarge(validate.ErrLargeValue, t.String(), -1, s.MaxValue())
	}
	return value, validate.BadRequest(err)
}

// PutCollection is Do for a Put of a collection's JSON. The import of a large one lasts as long as importing does.
func (s *Session) PutCollection(importing context.Context, op kv.Op, t collection.Type, doc []byte) *node.Reply {
	if err := s.Check(s.Grant, &op); err != nil {
		return s.refuse(err)
	}
	value, large, err := s.ParseCollection(t, doc, func(bytes int) error { return s.Hold(s.Held() + bytes) })
	op.Value = value
	op.ContentType = t.ContentType()
	switch {
	case err != nil:
		return s.refuse(err)
	case !large:
		collection.SetKeyExpiry(&op.Entry, op.Expires)
		return s.do(&op)
	}
	in := s.StartImport(s.DB.Key(op.Key), t, op.If, "", 0, false)
	reply := new(node.Reply)
	reply.Err = s.AddElements(importing, in, t, doc)
	if reply.Err == nil {
		reply.Result = in.Commit(importing, op.Expires)
	}
	if reply.Err != nil {
		in.Discard(importing)
		reply.Result = kv.Result{Entry: reply.Entry, Err: ImportError(reply.Err)}
	}
	return reply
}

// Import is a [txn.Import], or a stand-in that stores nothing.
type Import interface {
	Add(ctx context.Context, e collection.Element) error
	Suspend(ctx context.Context, part int) error
	Commit(ctx context.Context, expires int64) kv.Result
	Discard(ctx context.Context)
}

// AddElements adds the elements of a collection's JSON to an import.
func (s *Service) AddElements(ctx context.Context, in Import, t collection.Type, doc []byte) error {
	doc, err := jsonvalue.CheckText(doc)
	if err != nil {
		return validate.BadRequest(err)
	}
	var failed error
	err = jsonvalue.ParseElements(t, doc, func(e collection.Element) error {
		failed = in.Add(ctx, e)
		return failed
	})
	if failed == nil {
		return validate.BadRequest(err)
	}
	return err
}

// ImportError makes the executor's refusal of an import's elements a bad request.
func ImportError(err error) error {
	if errors.Is(err, kv.ErrRefused) {
		return validate.BadRequest(err)
	}
	return err
}
