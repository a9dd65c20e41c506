package command

import (
	"slices"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
)

// The cursor of HSCAN, SSCAN and ZSCAN is a position in the space of the names' checksums, and a page
// is an interval of that space. An element that exists throughout a scan is therefore returned exactly
// once, whatever else changes and whichever nodes answer.

const (
	cursorEnd = collection.PositionEnd
	// maxPages bounds the calls that scan an inline collection, whatever their COUNT, because each reads all of it.
	maxPages = 64
)

type cursorOptions struct {
	pattern   []byte
	count     int64
	namesOnly bool
}

func parseCursorOptions(t collection.Type, args [][]byte) (o cursorOptions, err error) {
	o = cursorOptions{pattern: []byte("*"), count: 10}
	for ; len(args) > 0 && err == nil; args = args[1:] {
		switch {
		case t == collection.Hash && isOption(args[0], "NOVALUES"), t == collection.SortedSet && isOption(args[0], "NOSCORES"):
			o.namesOnly = true
		case len(args) > 1 && isOption(args[0], "MATCH"):
			o.pattern, args = args[1], args[1:]
		case len(args) > 1 && isOption(args[0], "COUNT"):
			if o.count, err = ParseInt(args[1]); err == nil && o.count < 1 {
				err = ErrSyntax
			}
			args = args[1:]
		default:
			err = ErrSyntax
		}
	}
	return o, err
}

// scanElements returns the handler of a scan that returns the given parts of each element.
func scanElements(t collection.Type, parts ...projection) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		cursor, err := strconv.ParseUint(string(args[2]), 10, 64)
		if err != nil {
			return resp.Fail(resp.Error("ERR invalid cursor"))
		}
		o, err := open(ks, args[1], t)
		if err != nil {
			return resp.Fail(err)
		}
		options, err := parseCursorOptions(t, args[3:])
		if err != nil && o.Len() > 0 { // Redis ignores the options if the key is missing
			return resp.Fail(err)
		}
		elements, next, err := o.scan(ks, cursor, options.count)
		if err != nil {
			return resp.Fail(err)
		}
		elements = slices.DeleteFunc(elements, func(e collection.Element) bool { return !glob.Match(options.pattern, e.Name) })
		shown := parts
		if options.namesOnly {
			shown = parts[:1]
		}
		return resp.Array(resp.String(strconv.FormatUint(next%cursorEnd, 10)), resp.Array(project(elements, shown...)...))
	}
}

// scan returns a page of about count elements, and its end. As in Redis, a small collection has only
// one page.
func (o *object) scan(ks Keyspace, cursor uint64, count int64) (elements []collection.Element, next uint64, err error) {
	sparse := o.Paged() && o.expired > max(o.Len(), maxListpackFields) // one page would read all expired fields
	switch {
	case cursor >= cursorEnd:
		return nil, cursorEnd, nil
	case !sparse && (count >= int64(o.Len()) && (cursor == 0 || !o.Paged()) || fitsListpack(&o.Collection) || isIntSet(&o.Collection)):
		next = cursorEnd
	case o.Paged():
		n := atMost(count, o.Len()+o.expired)
		page, next := o.Scan(cursor, n)
		return (&meter{ks: ks}).collect(n, page), next, nil
	default:
		next = min(cursorEnd, cursor+max(cursorEnd/maxPages, cursorEnd*uint64(count)/uint64(o.Len())+1))
	}
	elements, err = o.loadAll(ks)
	return slices.DeleteFunc(elements, func(e collection.Element) bool {
		position := uint64(collection.Position(e.Name))
		return position < cursor || position >= next
	}), next, err
}
