package command

import (
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/resp"
)

func sortCommands() []Command {
	return []Command{
		define("sort", -2, oneKey, Read, sortElements(errSortKeys), "Returns the elements of a list, set or sorted set in order."),
		define("sort_ro", -2, oneKey, Read, sortElements(ErrSyntax), "Returns the elements of a list, set or sorted set in order."),
	}
}

const errSortKeys = resp.Error("ERR SORT with STORE, or with a BY or GET pattern, is not supported: it cannot use several keys atomically")

type sortOptions struct {
	descending, alpha, unsorted bool
	offset, count               int64
	parts                       []projection // one for each GET
}

func parseSort(args [][]byte, errStore error) (o sortOptions, err error) {
	for o.count = -1; len(args) > 0 && err == nil; args = args[1:] {
		switch option := strings.ToUpper(string(args[0])); {
		case option == "ASC", option == "DESC":
			o.descending = option == "DESC"
		case option == "ALPHA":
			o.alpha = true
		case option == "LIMIT" && len(args) > 2:
			o.offset, o.count, err = parseIntPair(args[1], args[2])
			args = args[2:]
		case option == "STORE" && len(args) > 1:
			err = errStore
		case option != "BY" && option != "GET", len(args) < 2:
			err = ErrSyntax
		case slices.Contains(args[1], '*'):
			err = errSortKeys
		case option == "BY":
			o.unsorted, args = true, args[1:]
		case string(args[1]) == "#":
			o.parts, args = append(o.parts, nameReply), args[1:]
		default: // a pattern without * names no key
			o.parts, args = append(o.parts, func(collection.Element) resp.Value { return resp.Null() }), args[1:]
		}
	}
	if len(o.parts) == 0 {
		o.parts = []projection{nameReply}
	}
	return o, err
}

// sortElements returns the handler of SORT or SORT_RO, which differ in their error for STORE.
func sortElements(errStore error) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		options, err := parseSort(args[2:], errStore)
		if err != nil {
			return resp.Fail(err)
		}
		o, err := open(ks, args[1], collection.List, collection.Set, collection.SortedSet)
		if err != nil {
			return resp.Fail(err)
		}
		if _, inScript := ks.(*scriptHost); inScript && options.unsorted && o.Type() == collection.Set {
			options.unsorted, options.alpha = false, true // as in Redis, scripts get a defined order
		}
		elements, err := o.loadAll(ks)
		if err == nil && !options.unsorted {
			err = sortByName(elements, options.alpha)
		}
		if err != nil {
			return resp.Fail(err)
		}
		if options.descending && (!options.unsorted || o.Type() != collection.Set) {
			slices.Reverse(elements)
		}
		from, to := limitRange(options.offset, options.count, len(elements))
		elements, repeats := elements[from:to], int64(len(options.parts))
		if err := reserve(ks, repeats*int64(len(elements)), repeats*contentSize(elements)); err != nil {
			return resp.Fail(err)
		}
		return resp.Array(project(elements, options.parts...)...)
	}
}

// sortByName sorts elements as numbers, or bytewise if alpha is set. It overwrites their scores.
func sortByName(elements []collection.Element, alpha bool) (err error) {
	for i := range elements {
		if e := &elements[i]; alpha {
			e.Score = 0
		} else if e.Score, err = parseLooseFloat(e.Name); err != nil {
			return resp.Error("ERR One or more scores can't be converted into double")
		}
	}
	slices.SortFunc(elements, collection.Compare)
	return nil
}
