package collection_test

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/test/testkit/fakes"
)

// nth returns distinct elements in the order of sorted types.
func nth(typ collection.Type, i int) element {
	switch name := strconv.AppendInt([]byte("member:"), int64(i), 10); typ {
	case collection.Stream:
		return element{Name: binary.BigEndian.AppendUint64(nil, uint64(i)), Value: name}
	case collection.Hash:
		return element{Name: name, Value: name[5:]}
	case collection.SortedSet:
		return element{Name: name, Score: float64(i)}
	default:
		return element{Name: name}
	}
}

func large(t testing.TB, typ collection.Type, n int) *stored {
	s, elements := newStored(typ, 8<<10, 0), make([]element, n)
	for i := range elements {
		elements[i] = nth(typ, i)
	}
	s.do(t, func(c *collection.Collection) { c.Splice(0, 0, elements...) })
	return s
}

// touched returns how many different pages an operation reads, and how often it writes.
func (s *stored) touched(t *testing.T, use func(*collection.Collection)) (reads, writes int) {
	read, before := map[collection.PageID]bool{}, s.pages.Writes
	s.pages.OnRead = func(id collection.PageID, data []byte) ([]byte, error) {
		read[id] = true
		return data, nil
	}
	s.do(t, use)
	return len(read), s.pages.Writes - before
}

func TestOperationsOnAMillionElementsTouchFewPages(t *testing.T) {
	if testing.Short() {
		t.Skip("it builds collections of a million elements")
	}
	t.Parallel()
	const n, height = 1_000_000, 4
	for _, typ := range allTypes {
		s, e := large(t, typ, n), nth(typ, n/3)
		operations := map[string]func(*collection.Collection){
			"At":       func(c *collection.Collection) { c.At(n / 2) },
			"Slice":    func(c *collection.Collection) { c.Slice(n/2, n/2+100) },
			"DeleteAt": func(c *collection.Collection) { c.DeleteAt(n / 7) },
		}
		if typ == collection.List {
			operations["Splice"] = func(c *collection.Collection) { c.Splice(n/5, n/5, e) }
		} else {
			operations["Find"] = func(c *collection.Collection) { c.Find(e.Name) }
			operations["Put"] = func(c *collection.Collection) { c.Put(collection.Always, nth(typ, 2*n)) }
			operations["Delete"] = func(c *collection.Collection) { c.Delete(nth(typ, n/5).Name) }
		}
		if typ == collection.SortedSet || typ == collection.Stream {
			operations["Search"] = func(c *collection.Collection) {
				c.Search(func(other element) bool { return collection.Compare(other, e) >= 0 })
			}
		}
		for name, use := range operations {
			if reads, writes := s.touched(t, use); reads == 0 || reads > 2*height || writes > 6*height {
				t.Errorf("%s of a %s read %d pages and made %d writes", name, typ, reads, writes)
			}
		}
		if typ == collection.SortedSet {
			continue
		}
		before, _ := s.pages.Live(s.tree())
		reads, _ := s.touched(t, func(c *collection.Collection) { c.Splice(1000, c.Len()-1000) })
		if after, _ := s.pages.Live(s.tree()); reads > before/50 || after > 30 {
			t.Errorf("trimming a %s read %d of %d pages and left %d", typ, reads, before, after)
		}
	}
}

func TestSpaceFollowsData(t *testing.T) {
	t.Parallel()
	const n, pageSize = 3000, 512
	check := func(name string, s *stored, percent int) {
		_, data, _ := collection.Stat(s.typ, s.value)
		if pages, _ := s.pages.Live(s.tree()); pages == 0 || data*100/(pages*pageSize) < percent {
			t.Errorf("%s: %d pages hold %d bytes", name, pages, data)
		}
	}
	appended, prepended := newStored(collection.List, 100, pageSize), newStored(collection.List, 100, pageSize)
	stream := newStored(collection.Stream, 100, pageSize)
	for i := range n {
		appended.do(t, func(c *collection.Collection) { c.Splice(i, i, nth(collection.List, i)) })
		prepended.do(t, func(c *collection.Collection) { c.Splice(0, 0, nth(collection.List, i)) })
		stream.do(t, func(c *collection.Collection) {
			c.Put(collection.Always, nth(collection.Stream, i), nth(collection.Stream, n+i))
		})
	}
	check("appending", appended, 88)
	check("prepending", prepended, 88)
	check("appending at two places in a stream", stream, 80)
	random := rand.New(rand.NewPCG(1, 1))
	for range n * 9 / 10 {
		appended.do(t, func(c *collection.Collection) { c.DeleteAt(random.IntN(c.Len())) })
	}
	check("deleting", appended, 33)
}

func TestBulkReadsArePrefetched(t *testing.T) {
	t.Parallel()
	const n = 50_000
	s := large(t, collection.SortedSet, n)
	var members []element
	for i := range 300 {
		members = append(members, nth(s.typ, i*151))
	}
	for i, use := range []func(*collection.Collection){
		func(c *collection.Collection) { c.Slice(0, n) },
		func(c *collection.Collection) { c.FindAll(collection.Names(members)) },
		func(c *collection.Collection) { c.Put(collection.Always, members...) },
		func(c *collection.Collection) { c.Delete(collection.Names(members)...) },
		func(c *collection.Collection) { c.Splice(100, 3000) },
	} {
		cached, trips := map[collection.PageID]bool{}, 0
		fetch := func(ids []collection.PageID) {
			if slices.ContainsFunc(ids, func(id collection.PageID) bool { return !cached[id] }) {
				trips++
			}
			for _, id := range ids {
				cached[id] = true
			}
		}
		s.pages.OnPrefetch = fetch
		s.pages.OnRead = func(id collection.PageID, data []byte) ([]byte, error) {
			fetch([]collection.PageID{id})
			return data, nil
		}
		s.do(t, use)
		if trips > len(cached)/10 {
			t.Errorf("operation %d needs %d round trips for %d pages", i, trips, len(cached))
		}
	}
}

func TestElementAboveHardLimitIsRejected(t *testing.T) {
	t.Parallel()
	s := &stored{typ: collection.List, pages: fakes.NewPages(collection.Limits{Soft: 100, Hard: 5000}, 0)}
	s.do(t, func(c *collection.Collection) { c.Splice(0, 0, element{Name: make([]byte, 5000)}) })
	err := s.try(func(c *collection.Collection) { c.Splice(0, 0, element{Name: make([]byte, 5001)}) })
	if count, _, _ := collection.Stat(s.typ, s.value); !errors.Is(err, collection.ErrTooLarge) || count != 1 || s.tree() == 0 {
		t.Errorf("%d elements in tree %d after: %v", count, s.tree(), err)
	}
}

func TestStoredTreeFormat(t *testing.T) {
	t.Parallel()
	s := &stored{typ: collection.SortedSet, pages: fakes.NewPages(collection.Limits{Hard: 4}, 0)}
	s.do(t, func(c *collection.Collection) { c.Put(collection.Always, element{Name: []byte("a"), Score: 2}) })
	const score, one = "\xc0\x00\x00\x00\x00\x00\x00\x00", "\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00"
	ordered, _ := s.pages.Page(1, 1)
	named, _ := s.pages.Page(1, 2)
	got := []string{string(s.value), string(ordered), string(named)}
	if !slices.Equal(got, []string{
		"\x02\x00\x00\x00\x00\x00\x00\x00\x01" + "\x00\x00\x00\x00\x01" + one + "\x0a" + "\x00\x00\x00\x00\x02" + one + "\x0f",
		"z\x00" + score + "\x02a",
		"n\x00\xfa\x5d\x37\x53\x02a\x10" + score,
	}) {
		t.Errorf("got %q", got)
	}
}
