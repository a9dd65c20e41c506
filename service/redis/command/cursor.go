package command

import (
	"iter"
	"slices"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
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
			o.pattern = args[1]
			args = args[1:]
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
		shown := parts
		if options.namesOnly {
			shown = parts[:1]
		}
		if o.hasOneSmallPage(cursor) {
			return o.smallScanReply(cursor, options.pattern, shown)
		}
		elements, next := o.scan(cursor, options.count)
		page := newMemberList(ks)
		scan(ks, func() {
			for e := range elements {
				if glob.Match(options.pattern, e.Name) {
					page.add(e)
				}
			}
		})
		return scanReply(page, next, shown)
	}
}

// hasOneSmallPage reports whether a scan returns all remaining elements, whatever its count. Redis does so for small collections.
func (o *object) hasOneSmallPage(cursor uint64) bool {
	return cursor < cursorEnd && !o.sparse() && (fitsListpack(&o.Collection) || isIntSet(&o.Collection))
}

// sparse reports whether a scan of one page would read many expired fields.
func (o *object) sparse() bool { return o.Paged() && o.expired > max(o.Len(), maxListpackFields) }

// smallScanReply is scanReply for a small collection. The cursor is not 0 if the collection has shrunk during the scan.
func (o *object) smallScanReply(cursor uint64, pattern []byte, parts []projection) resp.Value {
	elements := o.Slice(0, o.Len())
	if o.Type() == collection.Set {
		sortIntegers(elements)
	}
	elements = slices.DeleteFunc(elements, func(e collection.Element) bool {
		return uint64(collection.Position(e.Name)) < cursor || !glob.Match(pattern, e.Name)
	})
	return resp.Array(resp.String("0"), resp.Array(project(elements, parts...)...))
}

// scanReply returns the cursor and the given parts of each element of a page.
func scanReply(page *memberList, next uint64, parts []projection) resp.Value {
	cursor := strconv.AppendUint(nil, next%cursorEnd, 10)
	count := page.len() * len(parts)
	return buildReply(&page.meter, page.bytes+(3+count)*framingBytes, func(b *resp.Builder) {
		b.Array(2)
		b.Bulk(cursor)
		b.Array(count)
		for i := 0; i < count && !b.Stopped(); i++ {
			b.Value(parts[i%len(parts)](page.at(i / len(parts))))
		}
	})
}

// scan returns a page of about count elements, and its end.
func (o *object) scan(cursor uint64, count int64) (elements iter.Seq[collection.Element], next uint64) {
	switch {
	case cursor >= cursorEnd:
		return o.Range(0, 0), cursorEnd
	case !o.sparse() && count >= int64(o.Len()) && (cursor == 0 || !o.Paged()):
		next = cursorEnd
	case o.Paged():
		return o.Scan(cursor, atMost(count, o.Len()+o.expired))
	default:
		next = min(cursorEnd, cursor+max(cursorEnd/maxPages, cursorEnd*uint64(count)/uint64(o.Len())+1))
	}
	return func(yield func(collection.Element) bool) {
		for e := range o.Range(0, o.Len()) {
			position := uint64(collection.Position(e.Name))
			if position >= cursor && position < next && !yield(e) {
				return
			}
		}
	}, next
}
