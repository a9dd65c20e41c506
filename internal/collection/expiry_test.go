package collection_test

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
)

func hashEntry(value string) kv.Entry {
	return kv.Entry{Value: []byte(value), ContentType: collection.Hash.ContentType()}
}

func TestStoredFormatOfFieldTTLs(t *testing.T) {
	t.Parallel()
	const never = "\x00\x00\x00\x00\x00\x00\x00\x00"
	s := newStored(collection.Hash, math.MaxInt, 0)
	for _, step := range []struct {
		field element
		want  string
	}{
		{element{Name: []byte("a"), Value: []byte("v")}, "\x01\x01\x01a\x01v"},
		{element{Name: []byte("b"), Value: []byte("w"), Expires: 300}, "\x03\x02" + never + "\x01a\x02\x00v\x01b\x03\xac\x02w"},
		{element{Name: []byte("b")}, "\x01\x02\x01a\x01v\x01b\x00"},
	} {
		s.do(t, func(c *collection.Collection) { c.Put(collection.Always, step.field) })
		if string(s.value) != step.want {
			t.Errorf("got %q, want %q", s.value, step.want)
		}
	}
	for name, value := range map[string]string{
		"no key expiry":       "\x03\x01\x01a\x01\x01",
		"no field expiry":     "\x03\x01" + never + "\x01a\x00",
		"an unfinished time":  "\x03\x01" + never + "\x01a\x01\x80",
		"a time out of range": "\x03\x01" + never + "\x01a\x07\x80\x80\x80\x80\x80\x80\x40",
		"no TTL":              "\x03\x01" + never + "\x01a\x01\x00",
	} {
		if err := collection.Validate(collection.Hash, []byte(value)); !errors.Is(err, collection.ErrInvalid) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestEntryExpiresWithItsKeyOrItsLastField(t *testing.T) {
	t.Parallel()
	for _, soft := range []int{math.MaxInt, 10} {
		for _, test := range []struct{ other, key, want int64 }{{0, 0, 0}, {0, 500, 500}, {7, 0, 140}, {7, 500, 140}, {7, 120, 120}} {
			s := newStored(collection.Hash, soft, 128)
			s.do(t, func(c *collection.Collection) {
				for i := range int64(41) {
					c.Put(collection.Always, element{Name: fmt.Append(nil, i), Expires: 100 + i})
				}
				c.Put(collection.Always, element{Name: []byte("0"), Expires: test.other * 15})
			})
			e := kv.Entry{Value: s.value, ContentType: collection.Hash.ContentType()}
			before := string(s.value)
			collection.SetKeyExpiry(&e, test.key)
			if e.Expires != test.want || collection.KeyExpiry(&e) != test.key || collection.FirstFieldExpiry(&e) != 101 ||
				string(s.value) != before || (s.tree() != 0) != (soft == 10) {
				t.Errorf("limit %d, %+v: got %+v", soft, test, e)
			}
		}
	}
}

func TestDropExpired(t *testing.T) {
	t.Parallel()
	value, _ := collection.Encode(collection.Hash, []element{{Name: []byte("a"), Expires: 5}, {Name: []byte("b"), Expires: 9}})
	for now, want := range map[int64]int{4: 2, 5: 1, 9: 0} {
		e := hashEntry(string(value))
		remains := collection.DropExpired(&e, now)
		if fields, _ := collection.Decode(collection.Hash, e.Value); remains != (want > 0) || remains && len(fields) != want {
			t.Errorf("at %d: got %t and %v", now, remains, fields)
		}
	}
}

func TestReclaimFreesThePagesOfExpiredFields(t *testing.T) {
	t.Parallel()
	s, m := filled(t, collection.Hash)
	for now := int64(0); now <= latestExpiry; now += latestExpiry / 4 {
		m.elements = slices.DeleteFunc(m.elements, func(e element) bool { return e.Expires != 0 && e.Expires <= now })
		for left := 1; left > 0; {
			s.do(t, func(c *collection.Collection) {
				c.Expire(now)
				m.compare(t, c)
				left = c.Reclaim(5)
			})
		}
		s.checkPages(t, m)
	}
	if e := hashEntry(string(s.value)); collection.HasFieldTTLs(&e) || s.tree() == 0 {
		t.Errorf("the stub is %q", s.value)
	}
}

// exerciseExpiry is like exercise, for a hash whose expired fields are hidden.
func exerciseExpiry(c *collection.Collection, m *model) {
	c.Expire(m.Int64N(latestExpiry))
	if c.Len() == 0 {
		return
	}
	switch m.IntN(5) {
	case 0:
		c.Slice(0, c.Len())
	case 1:
		for range c.Pick([]int{0, m.IntN(c.Len())}) {
			c.Get(m.element().Name)
		}
	case 2:
		c.Reclaim(m.IntN(20))
	case 3:
		c.Delete(collection.Names(m.some())...)
	default:
		c.Put(collection.Always, m.some()...)
	}
}
