package collection_test

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/fakes"
)

type element = collection.Element

var allTypes = []collection.Type{collection.Hash, collection.List, collection.Set, collection.SortedSet, collection.Stream}

// latestExpiry is the largest Expires in a model.
const latestExpiry = 40

// stored is a collection in pages, as a key holds it.
type stored struct {
	typ   collection.Type
	pages *fakes.Pages
	value []byte
}

func newStored(typ collection.Type, soft, pageSize int) *stored {
	return &stored{typ: typ, pages: fakes.NewPages(collection.Limits{Soft: soft, Hard: math.MaxInt}, pageSize)}
}

func (s *stored) tree() collection.TreeID {
	return collection.TreeOf(&kv.Entry{Value: s.value, ContentType: s.typ.ContentType()})
}

// try opens the collection, calls use, and saves any changes.
func (s *stored) try(use func(c *collection.Collection)) (err error) {
	defer collection.Recover(&err)
	c := collection.New(s.typ)
	if s.value != nil {
		if c, err = collection.OpenPaged(s.typ, s.value, s.pages); err != nil {
			return err
		}
	}
	use(&c)
	if !c.Changed() {
		return nil
	}
	value, err := c.Save(s.pages)
	if err == nil {
		s.value = value
	}
	return err
}

func (s *stored) do(t testing.TB, use func(c *collection.Collection)) {
	if err := s.try(use); err != nil {
		t.Helper()
		t.Fatal(err)
	}
}

func same(a, b element) bool {
	return bytes.Equal(a.Name, b.Name) && bytes.Equal(a.Value, b.Value) && a.Score == b.Score && a.Expires == b.Expires
}

// model is the naive form of a collection, in the order that the real one had when last compared.
type model struct {
	typ      collection.Type
	elements []element
	*rand.Rand
}

func (m *model) sorted() bool { return m.typ == collection.SortedSet || m.typ == collection.Stream }

func (m *model) index(name []byte) int {
	return slices.IndexFunc(m.elements, func(e element) bool { return bytes.Equal(e.Name, name) })
}

func (m *model) element() element {
	n := m.IntN(700)
	e := element{Name: fmt.Append(nil, n)}
	switch {
	case n == 0:
		e.Name = []byte{}
	case n%97 == 0: // several overflow pages
		e.Name = append(bytes.Repeat([]byte("x"), 9000), e.Name...)
	case n%5 == 0: // too long for a branch, and some for a leaf
		e.Name = append(bytes.Repeat([]byte("x"), n%70), e.Name...)
	case n%101 < 2: // these share a Position
		e.Name = []byte([]string{"plumless", "buckeroo"}[n%101])
	}
	switch m.typ {
	case collection.Hash, collection.Stream:
		e.Value = bytes.Repeat([]byte{byte(m.Uint32())}, []int{0, 1, 3, 8, 8, 8, 20, 20, 70, 5000}[m.IntN(10)])
		if m.typ == collection.Hash && m.IntN(3) == 0 {
			e.Expires = 1 + m.Int64N(latestExpiry)
		}
	case collection.SortedSet:
		e.Score = []float64{0, math.Copysign(0, -1), math.Inf(1), math.Inf(-1), 1, m.NormFloat64(), m.NormFloat64()}[m.IntN(7)]
	}
	return e
}

// size returns a number that is usually small, and at most limit.
func (m *model) size(limit int) int { return min(limit, m.IntN([]int{3, 3, 12, 150}[m.IntN(4)])) }

func (m *model) some() []element {
	elements := make([]element, m.size(150))
	for i := range elements {
		elements[i] = m.element()
	}
	return elements
}

// place returns an index in [0, n], often at an end.
func (m *model) place(n int) int { return []int{0, n, m.IntN(n + 1), m.IntN(n + 1)}[m.IntN(4)] }

// change makes one random change to both forms.
func (m *model) change(c *collection.Collection, growing bool) {
	n := len(m.elements)
	switch choice := m.IntN(6); {
	case (choice == 0 || growing && choice < 4) && m.typ == collection.List:
		from, elements := m.place(n), m.some()
		to := from + min(n-from, m.IntN(3))
		c.Splice(from, to, elements...)
		m.elements = slices.Replace(m.elements, from, to, elements...)
	case choice == 0 || growing && choice < 4:
		m.put(c)
	case choice%3 == 0 && m.typ != collection.List:
		names := collection.Names(m.some())
		c.Delete(names...)
		m.elements = slices.DeleteFunc(m.elements, func(e element) bool {
			return slices.ContainsFunc(names, func(name []byte) bool { return bytes.Equal(name, e.Name) })
		})
	case choice%3 == 1:
		indexes := slices.Sorted(slices.Values(m.Perm(n)[:m.size(n)]))
		c.DeleteAt(indexes...)
		for _, i := range slices.Backward(indexes) {
			m.elements = slices.Delete(m.elements, i, i+1)
		}
	default:
		count := m.size(n)
		if !growing && m.IntN(4) == 0 {
			count = m.IntN(n + 1)
		}
		from := m.place(n - count)
		c.Splice(from, from+count)
		m.elements = slices.Delete(m.elements, from, from+count)
	}
}

func (m *model) put(c *collection.Collection) {
	elements, filter := m.some(), []collection.Filter{collection.Always, collection.IfMissing}[m.IntN(2)]
	c.Put(filter, elements...)
	for _, e := range elements {
		if i := m.index(e.Name); i < 0 {
			m.elements = append(m.elements, e)
		} else if filter(e, m.elements[i], true) {
			m.elements[i] = e
		}
	}
	if m.sorted() {
		slices.SortFunc(m.elements, collection.Compare)
	}
}

// compare checks all elements, and adopts the order of a hash or set.
func (m *model) compare(t *testing.T, c *collection.Collection) {
	got := c.Slice(0, c.Len())
	ordered := got
	if m.typ == collection.Hash || m.typ == collection.Set {
		ordered = slices.SortedFunc(slices.Values(got), collection.Compare)
		slices.SortFunc(m.elements, collection.Compare)
	}
	if !slices.EqualFunc(ordered, m.elements, same) {
		t.Fatalf("the %d elements differ from the model's %d", len(got), len(m.elements))
	}
	m.elements = got
}

// query checks a random call of each read method.
func (m *model) query(t *testing.T, c *collection.Collection) {
	n, e, others := len(m.elements), m.element(), m.some()
	check := func(method string, ok bool) {
		if !ok {
			t.Fatalf("%s differs from the model at %d elements", method, n)
		}
	}
	found, index := c.Find(e.Name)
	check("Find", index == m.index(e.Name) && (index < 0 || same(found, m.elements[index]) && same(c.At(index), found)))
	from := m.place(n)
	to := from + m.size(n-from)
	check("Range", slices.EqualFunc(slices.Collect(c.Range(from, to)), m.elements[from:to], same))
	var want []int
	for i := n - 1; i >= n-to; i-- {
		if bytes.Equal(m.elements[i].Name, e.Name) {
			want = append(want, i)
		}
	}
	check("Occurrences", slices.Equal(slices.Collect(c.Occurrences(e.Name, true, to)), want))
	indexes := slices.Sorted(slices.Values(m.Perm(n)[:m.size(n)]))
	check("Pick", slices.EqualFunc(slices.Collect(c.Pick(indexes)), indexes, func(e element, i int) bool { return same(e, m.elements[i]) }))
	if m.sorted() {
		reached := func(other element) bool { return collection.Compare(other, e) >= 0 }
		check("Search", c.Search(reached) == (slices.IndexFunc(m.elements, reached)+n+1)%(n+1))
	}
	if m.typ == collection.List {
		return
	}
	matches := c.FindAll(collection.Names(others))
	for i, match := range matches {
		check("FindAll", match.Index == m.index(others[i].Name))
	}
	for i, e := range c.GetAll(collection.Names(others)) {
		check("GetAll", matches[i].Index >= 0 && same(e, m.elements[matches[i].Index]))
		matches[i].Index = -1
	}
	check("GetAll", !slices.ContainsFunc(matches, func(m collection.Match) bool { return m.Index >= 0 }))
}

// checkPages checks that reading everything reads every live page.
func (s *stored) checkPages(t *testing.T, m *model) {
	read := map[collection.PageID]bool{}
	s.pages.OnRead = func(id collection.PageID, data []byte) ([]byte, error) {
		read[id] = true
		return data, nil
	}
	s.do(t, func(c *collection.Collection) {
		m.compare(t, c)
		if c.Paged() && s.typ == collection.Hash {
			ttls := len(slices.DeleteFunc(slices.Clone(m.elements), func(e element) bool { return e.Expires == 0 }))
			other, _ := collection.OpenPaged(s.typ, s.value, s.pages) // never saved
			if expired := other.Expire(latestExpiry); expired != ttls {
				t.Fatalf("%d fields have a TTL, but %d expire", ttls, expired)
			}
			for left := ttls; left > 0; {
				left = other.Reclaim(left)
			}
		} else if c.Paged() && s.typ == collection.SortedSet {
			page, _ := c.Scan(0, c.Len())
			if !slices.EqualFunc(slices.SortedFunc(page, collection.Compare), m.elements, same) {
				t.Fatal("the two B+trees of a sorted set differ")
			}
		}
	})
	s.pages.OnRead = nil
	if live, _ := s.pages.Live(s.tree()); live != len(read) {
		t.Fatalf("%d pages are live, but %d are in use", live, len(read))
	}
}

func TestTreeMatchesModel(t *testing.T) {
	t.Parallel()
	for _, typ := range allTypes {
		for seed, pageSize := range []int{128, 200, 0} {
			t.Run(fmt.Sprint(typ, pageSize), func(t *testing.T) {
				t.Parallel()
				s, m := newStored(typ, 600, pageSize), &model{typ: typ, Rand: rand.New(rand.NewPCG(uint64(seed), uint64(typ)))}
				conversions := 0
				for step := range 240 {
					before, earlier := s.tree(), slices.Clone(m.elements)
					snapshot := fingerprint(earlier)
					s.do(t, func(c *collection.Collection) {
						writes := s.pages.Writes
						for range 1 + m.IntN(3) {
							m.change(c, step%80 < 50)
							m.compare(t, c)
						}
						m.query(t, c)
						if s.pages.Writes != writes {
							t.Fatal("pages were written before Save")
						}
					})
					s.checkPages(t, m)
					s.pages.Sweep(s.tree())
					if fingerprint(earlier) != snapshot {
						t.Fatal("elements that were returned earlier have changed")
					}
					if (before == 0) != (s.tree() == 0) {
						conversions++
					}
				}
				if conversions < 3 {
					t.Errorf("only %d conversions between inline and tree", conversions)
				}
			})
		}
	}
}

func fingerprint(elements []element) (sum uint32) {
	for _, e := range elements {
		sum = sum*31 + collection.Position(e.Name) ^ collection.Position(e.Value)
	}
	return sum
}

// filled returns a tree with tiny pages, and its model.
func filled(t testing.TB, typ collection.Type) (*stored, *model) {
	s, m := newStored(typ, 100, 128), &model{typ: typ, Rand: rand.New(rand.NewPCG(1, 2))}
	s.do(t, func(c *collection.Collection) {
		for c.Len() < 150 {
			m.change(c, true)
		}
	})
	return s, m
}

// exercise reads and changes a collection whose contents may be anything.
func exercise(c *collection.Collection, m *model) {
	n := c.Len()
	if n == 0 {
		return
	}
	if m.typ == collection.Hash && m.IntN(2) == 0 {
		exerciseExpiry(c, m)
		return
	}
	e, from := m.element(), m.IntN(n)
	switch to := from + m.size(n-from); m.IntN(6) {
	case 0:
		c.Slice(from, to)
		c.Find(e.Name)
		c.Search(func(other element) bool { return collection.Compare(other, e) > 0 })
	case 1:
		c.Splice(from, to)
	case 2:
		c.DeleteAt(from)
	case 3:
		if c.Paged() && m.typ != collection.List && m.typ != collection.Stream {
			page, _ := c.Scan(uint64(m.Uint32()), 5)
			c.Delete(collection.Names(slices.Collect(page))...)
		}
	default:
		if m.typ == collection.List {
			c.Splice(from, to, m.some()...)
		} else {
			c.Put(collection.Always, m.some()...)
		}
	}
}

func TestFailedReadWritesNothing(t *testing.T) {
	t.Parallel()
	errMiss := errors.New("cache miss")
	for _, typ := range allTypes {
		s, m := filled(t, typ)
		failures := 0
		for range 150 {
			writes, failAt := s.pages.Writes, s.pages.Reads+1+m.size(100)
			s.pages.OnRead = func(_ collection.PageID, data []byte) ([]byte, error) {
				if s.pages.Reads == failAt {
					return nil, errMiss
				}
				return data, nil
			}
			err := s.try(func(c *collection.Collection) { exercise(c, m) })
			if failed := s.pages.Reads >= failAt; failed != errors.Is(err, errMiss) || failed && s.pages.Writes != writes {
				t.Fatalf("%s: read failed: %t; %d writes; error: %v", typ, failed, s.pages.Writes-writes, err)
			}
			if err != nil {
				failures++
			}
		}
		if failures < 10 {
			t.Errorf("%s: only %d failures", typ, failures)
		}
	}
}

// useDamaged runs operations while some reads return flipped bits, truncated pages, other pages or
// junk. It returns how many noticed. None may panic, and none that reports damage may have written.
func useDamaged(t *testing.T, typ collection.Type, seed uint64, junk []byte) (noticed int) {
	s, m := filled(t, typ)
	m.Rand = rand.New(rand.NewPCG(seed, 0))
	seen := [][]byte{junk}
	s.pages.OnRead = func(_ collection.PageID, data []byte) ([]byte, error) {
		seen = append(seen, data)
		switch m.IntN(60) {
		case 0, 1:
			data = slices.Clone(data)
			data[m.IntN(len(data))] ^= 1 << m.IntN(8)
		case 2:
			data = data[:m.IntN(len(data))]
		case 3:
			data = seen[m.IntN(len(seen))]
		case 4:
			data = append(slices.Clone(data[:m.IntN(len(data))]), junk...)
		}
		return data, nil
	}
	for range 40 {
		writes := s.pages.Writes
		if err := s.try(func(c *collection.Collection) { exercise(c, m) }); errors.Is(err, collection.ErrInvalid) {
			noticed++
			if s.pages.Writes != writes || !strings.Contains(err.Error(), "damaged") {
				t.Fatalf("%d writes before: %v", s.pages.Writes-writes, err)
			}
		}
	}
	return noticed
}

func TestDamagedPagesGiveErrors(t *testing.T) {
	t.Parallel()
	for _, typ := range allTypes {
		noticed := 0
		for seed := range uint64(20) {
			noticed += useDamaged(t, typ, seed, []byte("\xff\xff\xff\xff\x0f"))
		}
		if noticed < 50 {
			t.Errorf("%s: damage was noticed only %d times", typ, noticed)
		}
	}
}

func FuzzDamagedPages(f *testing.F) {
	f.Add(uint64(0), []byte("l\x00\x13\x01\x00\x00\x00\x09\x00\x00\x00\x00"))
	f.Add(uint64(3), []byte("\x02\x00\x00\x00\x00\x00\x00\x00\x01\x01\x00\x00\x00\x01\x00\x00\x00\x00\x00\x09\x00\x00\x00\x00\x01\x00"))
	hash, _ := filled(f, collection.Hash)
	f.Add(uint64(0), hash.value)
	f.Fuzz(func(t *testing.T, seed uint64, junk []byte) {
		typ := allTypes[seed%uint64(len(allTypes))]
		useDamaged(t, typ, seed, junk)
		if s, m := filled(t, typ); collection.IsStub(junk) {
			s.value = junk
			if err := s.try(func(c *collection.Collection) { exercise(c, m) }); err != nil && !bytes.Equal(s.value, junk) {
				t.Errorf("the stub changed despite: %v", err)
			}
		}
	})
}
