package records

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
)

// piece is a line of an import that holds a large collection, or a part of one.
type piece struct {
	typ  collection.Type // String if the line is an ordinary record
	doc  []byte          // its elements
	part int             // counts from 1; 0 if the collection has only this line
	more bool
}

func parsePiece(part, more []byte) (p piece, err error) {
	if part != nil {
		if p.part, err = strconv.Atoi(string(part)); err != nil || p.part < 1 {
			return p, fmt.Errorf("part %.64s: want an integer from 1", part)
		}
	}
	p.more = string(more) == "true"
	switch {
	case more != nil && !p.more && string(more) != "false":
		return p, fmt.Errorf("more %.64s: want true or false", more)
	case p.more && p.part == 0:
		return p, errors.New("more needs part")
	}
	return p, nil
}

// partsParser turns the lines of each large collection into one record. That record's Store reads
// the further parts, and the next call of Next skips any that it has left.
type partsParser struct {
	*jsonParser
	// id is set if the input is one of several requests of an import, and may start or end between parts.
	id string

	key       []byte // of the collection in progress
	last      piece  // its last line so far
	expires   int64
	ahead     node.Record // a line that was read, but does not belong to it
	aheadErr  error
	haveAhead bool
}

func (p *partsParser) Next(rec *node.Record) error {
	for p.last.more {
		_ = p.nextPart() // the record was skipped, or has already failed
	}
	need := rec.Need
	create := rec.Create
	err := p.aheadErr
	if p.haveAhead {
		*rec = p.ahead
		p.haveAhead = false
	} else {
		err = p.jsonParser.Next(rec)
	}
	rec.Need = need
	rec.Create = create
	rec.Store = nil
	if err != nil || p.piece.typ == collection.String {
		return err
	}
	p.key = bytes.Clone(rec.Key)
	p.last = p.piece
	p.expires = rec.Expires
	rec.Key = p.key
	rec.Store = p.store
	return nil
}

// nextPart reads the line that should continue the collection.
func (p *partsParser) nextPart() error {
	want := p.last.part + 1
	err := p.jsonParser.Next(&p.ahead)
	same := err == nil && p.piece.typ == p.last.typ && p.piece.part > 1 && bytes.Equal(p.ahead.Key, p.key)
	if same {
		p.last = p.piece
		p.expires = p.ahead.Expires
		if p.last.part != want {
			return validate.Invalid("part %d of the %s follows part %d; nothing was stored", p.last.part, p.last.typ, want-1)
		}
		return nil
	}
	p.last.more = false
	p.aheadErr = err
	p.haveAhead = true
	if errors.Is(err, io.EOF) && p.id != "" {
		return node.ErrContinued
	}
	if errors.Is(err, client.ErrUnauthorized) || errors.Is(err, client.ErrForbidden) { // The input is not at fault.
		return fmt.Errorf("the %s was not stored: %w", p.last.typ, err)
	}
	return validate.Invalid("the %s is truncated: part %d is missing; nothing was stored", p.last.typ, want)
}

func (p *partsParser) store(ctx context.Context, cond *kv.Condition) error {
	if p.last.part > 1 && p.id == "" {
		return validate.Invalid("part %d of the %s does not follow part %d; nothing was stored", p.last.part, p.last.typ, p.last.part-1)
	}
	var in service.Import = dryImport{p.last.typ, p.service.MaxValue()}
	if !p.dry {
		in = p.service.StartImport(p.key, p.last.typ, cond, p.id, max(0, p.last.part-1), true)
	}
	err := p.service.AddElements(ctx, in, p.last.typ, p.last.doc)
	for err == nil && p.last.more {
		if err = p.nextPart(); err == nil {
			err = p.service.AddElements(ctx, in, p.last.typ, p.last.doc)
		}
	}
	switch {
	case err == nil:
		err = in.Commit(ctx, p.expires).Err
	case errors.Is(err, node.ErrContinued):
		if err = in.Suspend(ctx, p.last.part); err == nil || errors.Is(err, kv.ErrPrecondition) {
			return node.ErrContinued
		}
	}
	if err != nil {
		in.Discard(ctx)
	}
	for errors.Is(err, kv.ErrPrecondition) && p.last.more {
		if errors.Is(p.nextPart(), node.ErrContinued) {
			return node.ErrContinued // the request with its last part counts it
		}
	}
	return service.ImportError(err)
}

// dryImport is the import of Options.DryRun. It checks each element alone.
type dryImport struct {
	typ   collection.Type
	limit int
}

// Add implements service.Import.
func (i dryImport) Add(_ context.Context, e collection.Element) error {
	if max(len(e.Name), len(e.Value)) > i.limit {
		return fmt.Errorf("%w: an element of the %s is above the limit of %d bytes", kv.ErrTooLarge, i.typ, i.limit)
	}
	return nil
}

// Suspend implements service.Import.
func (dryImport) Suspend(context.Context, int) error { return nil }

// Commit implements service.Import.
func (dryImport) Commit(context.Context, int64) kv.Result { return kv.Result{} }

// Discard implements service.Import.
func (dryImport) Discard(context.Context) {}
