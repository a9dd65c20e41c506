package command

import (
	"hash/crc32"
	"slices"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/glob"
	"github.com/thunderdb/thunderdb/internal/resp"
)

// The cursor of HSCAN, SSCAN and ZSCAN is a position in the space of the names' checksums, and a page
// is an interval of that space. An element that exists throughout a scan is therefore returned exactly
// once, whatever else changes and whichever nodes answer.

const (
	cursorEnd = 1 << 32
	// maxPages bounds the calls of a scan, whatever its COUNT, because each reads the whole collection.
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
		elements, err := o.loadAll(ks)
		if err != nil {
			return resp.Fail(err)
		}
		next := o.nextCursor(cursor, options.count)
		elements = slices.DeleteFunc(elements, func(e collection.Element) bool {
			// The multiplication spreads similar names, whose checksums are related.
			position := uint64(crc32.ChecksumIEEE(e.Name) * 0x9e3779b1)
			return position < cursor || position >= next || !glob.Match(options.pattern, e.Name)
		})
		shown := parts
		if options.namesOnly {
			shown = parts[:1]
		}
		return resp.Array(resp.String(strconv.FormatUint(next%cursorEnd, 10)), resp.Array(project(elements, shown...)...))
	}
}

// nextCursor returns the end of a page of about count elements. As in Redis, a small collection has
// only one page.
func (o *object) nextCursor(cursor uint64, count int64) uint64 {
	if cursor >= cursorEnd || count >= int64(o.Len()) || fitsListpack(&o.Collection) || isIntSet(&o.Collection) {
		return cursorEnd
	}
	return min(cursorEnd, cursor+max(cursorEnd/maxPages, cursorEnd*uint64(count)/uint64(o.Len())+1))
}
