package command

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

func sortCommands() []Command {
	return []Command{
		define("sort", -2, oneKey, Read, sortElements(true), "Returns or stores the elements of a list, set or sorted set in order."),
		define("sort_ro", -2, oneKey, Read, sortElements(false), "Returns the elements of a list, set or sorted set in order."),
	}
}

// errSortKeys is the reply in a Keyspace without pages, which has only the declared keys.
const errSortKeys = resp.Error("ERR SORT with STORE, or with a BY or GET pattern, is not supported here: it needs a transaction")

// SortKeys reports which keys a call of SORT or the GEORADIUS family uses besides its first: those that
// patterns produce, and the one that it stores to, which is nil if there is none. If there are any, the
// call needs a Keyspace with pages. For other commands it reports none.
func (c *Command) SortKeys(args [][]byte) (patterns bool, store []byte) {
	switch c.Name {
	case "georadius":
		return false, aroundPoint.destination(args)
	case "georadiusbymember":
		return false, aroundMember.destination(args)
	case "sort", "sort_ro":
		if o, err := parseSort(args[2:], c.Name == "sort"); err == nil {
			return o.patterns, o.store
		}
	}
	return false, nil
}

type sortOptions struct {
	descending, alpha, unsorted bool
	patterns                    bool // by or one of gets names keys
	offset, count               int64
	by, store                   []byte // nil if not given
	gets                        [][]byte
}

func parseSort(args [][]byte, mayStore bool) (o sortOptions, err error) {
	for o.count = -1; len(args) > 0 && err == nil; args = args[1:] {
		switch option := strings.ToUpper(string(args[0])); {
		case option == "ASC", option == "DESC":
			o.descending = option == "DESC"
		case option == "ALPHA":
			o.alpha = true
		case option == "LIMIT" && len(args) > 2:
			o.offset, o.count, err = parseIntPair(args[1], args[2])
			args = args[2:]
		case len(args) < 2:
			err = ErrSyntax
		case option == "STORE" && mayStore:
			o.store = append([]byte{}, args[1]...)
			args = args[1:]
		case option == "BY" && slices.Contains(args[1], '*'):
			o.by = args[1]
			o.patterns = true
			args = args[1:]
		case option == "BY":
			o.unsorted = true
			args = args[1:]
		case option == "GET":
			o.patterns = o.patterns || slices.Contains(args[1], '*')
			o.gets = append(o.gets, args[1])
			args = args[1:]
		default:
			err = ErrSyntax
		}
	}
	if len(o.gets) == 0 {
		o.gets = [][]byte{[]byte("#")}
	}
	return o, err
}

// sortElements returns the handler of SORT or SORT_RO.
func sortElements(mayStore bool) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		options, err := parseSort(args[2:], mayStore)
		if err != nil {
			return resp.Fail(err)
		}
		if (options.patterns || options.store != nil) && ks.Pages() == nil {
			return resp.Fail(errSortKeys)
		}
		o, err := open(ks, args[1], collection.List, collection.Set, collection.SortedSet)
		if err != nil {
			return resp.Fail(err)
		}
		if options.unsorted && o.Type() == collection.Set && (ks.inScript() || options.store != nil) {
			// As in Redis, these get a defined order.
			options.unsorted = false
			options.alpha = true
			options.by = nil
		}
		selected, err := options.selectFrom(ks, &o)
		if err != nil {
			return resp.Fail(err)
		}
		return options.output(ks, selected)
	}
}

// selectFrom returns the elements within LIMIT, in order.
func (s *sortOptions) selectFrom(ks Keyspace, o *object) (*memberList, error) {
	from, to := limitRange(s.offset, s.count, o.Len())
	l := newMemberList(ks)
	switch {
	case !s.unsorted:
		if err := s.sort(ks, o, l); err != nil {
			return nil, err
		}
	case isIntSet(&o.Collection):
		l.addAll(o.Range(0, o.Len()))
		l.sortIntSet()
	case s.descending && o.Type() != collection.Set:
		l.addAll(o.Backward(o.Len()-to, o.Len()-from))
		return l, nil
	default:
		l.addAll(o.Range(from, to))
		return l, nil
	}
	l.members = l.members[from:to]
	return l, nil
}

// sort adds all elements to an empty list, ordered by their weights, then names. Their scores and values
// hold the weights.
func (s *sortOptions) sort(ks Keyspace, o *object, l *memberList) (err error) {
	for e := range o.Range(0, o.Len()) {
		weight := e.Name
		found := true
		if s.by != nil {
			weight, found = lookupPattern(ks, s.by, e.Name)
		}
		weighted := collection.Element{Name: e.Name}
		switch {
		case !found, s.alpha && s.by == nil:
		case s.alpha:
			weighted.Score = 1 // after those without a weight
			weighted.Value = weight
		default:
			if weighted.Score, err = parseLooseFloat(weight); err != nil {
				return resp.Error("ERR One or more scores can't be converted into double")
			}
		}
		l.add(weighted)
	}
	l.sort()
	if s.descending {
		slices.Reverse(l.members)
	}
	return nil
}

// output applies the GET patterns, and returns or stores the results.
func (s *sortOptions) output(ks Keyspace, selected *memberList) resp.Value {
	count := selected.len() * len(s.gets)
	result := func(index int) (value []byte, found bool) {
		return lookupPattern(ks, s.gets[index%len(s.gets)], selected.at(index/len(s.gets)).Name)
	}
	if s.store != nil {
		return storeElements(&selected.meter, s.store, collection.List, count, func(index int) collection.Element {
			value, _ := result(index)
			return collection.Element{Name: value}
		})
	}
	return buildReply(&selected.meter, selected.bytes+(1+count)*framingBytes, func(b *resp.Builder) {
		b.Array(count)
		for i := 0; i < count && !b.Stopped(); i++ {
			if value, found := result(i); found {
				b.Bulk(value)
			} else {
				b.Value(resp.Null())
			}
		}
	})
}

// lookupPattern returns what a pattern gives for a name: the name itself for #, otherwise the string
// or, after ->, the hash field at the key in which the name replaces the first *.
func lookupPattern(ks Keyspace, pattern, name []byte) (value []byte, found bool) {
	prefix, suffix, starred := bytes.Cut(pattern, []byte("*"))
	if !starred {
		if string(pattern) == "#" {
			return name, true
		}
		return nil, false
	}
	if rest, field, _ := bytes.Cut(suffix, []byte("->")); len(field) > 0 {
		hash, err := open(ks, slices.Concat(prefix, name, rest), collection.Hash)
		if errors.Is(err, errWrongType) {
			return nil, false
		}
		abortIf(err)
		e, found := hash.Get(field)
		return e.Value, found
	}
	e := ks.Get(slices.Concat(prefix, name, suffix))
	if e == nil || notString(e) {
		return nil, false
	}
	return e.Value, true
}
