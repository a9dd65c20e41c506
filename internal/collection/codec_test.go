package collection

import (
	"bytes"
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func TestStoredFormat(t *testing.T) {
	t.Parallel()
	elements := []Element{{Name: []byte("b"), Value: []byte("v"), Score: 2}, {Name: []byte("a")}}
	for _, test := range []struct{ name, contentType, value string }{
		{"hash", "\x00h", "\x01\x02\x01b\x01v\x01a\x00"},
		{"list", "\x00l", "\x01\x02\x01b\x01a"},
		{"set", "\x00s", "\x01\x02\x01b\x01a"},
		{"zset", "\x00z", "\x01\x02\x01a\x00\x01b\x01\x40"},
	} {
		typ, _ := ParseType(test.name)
		value, err := Encode(typ, elements)
		if err != nil || string(value) != test.value || TypeOf(test.contentType) != typ {
			t.Errorf("%q: encoded as %q with content type %q: %v", test, value, typ.ContentType(), err)
		}
	}
	if TypeOf("text/plain") != String || TypeOf("\x00future") != Unknown {
		t.Error("other content types are misclassified")
	}
}

var invalidSortedSets = map[string]string{
	"no header":      "",
	"newer format":   "\x02\x01\x01a\x00",
	"no elements":    "\x01\x00",
	"truncated":      "\x01\x01\x01a\x02\x40",
	"trailing bytes": "\x01\x01\x01a\x00\x00",
	"huge length":    "\x01\x01\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x00",
	"duplicate":      "\x01\x02\x01a\x00\x01a\x01\x40",
	"out of order":   "\x01\x02\x01b\x00\x01a\x00",
	"NaN":            "\x01\x01\x01a\x02\x7f\xf8",
	"long score":     "\x01\x01\x01a\x09123456789",
}

func TestValidateRejects(t *testing.T) {
	t.Parallel()
	for name, value := range invalidSortedSets {
		if err := Validate(SortedSet, []byte(value)); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// Whatever Open accepts can be edited without a panic. Edits keep a valid value valid, and leave the
// original bytes alone.
func FuzzOpen(f *testing.F) {
	for _, value := range invalidSortedSets {
		f.Add([]byte(value), []byte("a"))
	}
	f.Add([]byte("\x01\x02\x01a\x00\x01b\x01\x40"), []byte("a b c d e f g h i a"))
	f.Add([]byte("\x01\x02\x01b\x01a"), bytes.Repeat([]byte("long"), 50))
	f.Add([]byte("\x03\x02\x00\x00\x00\x00\x00\x00\x00\x09\x01a\x02\x00v\x01b\x03\xac\x02w"), []byte("b abc"))
	f.Add([]byte("\x01\x02\x010\x00\x011\x00"), []byte(" "))
	f.Fuzz(func(t *testing.T, value, names []byte) {
		var elements []Element
		for name := range bytes.SplitSeq(names, []byte(" ")) {
			elements = append(elements, Element{Name: name, Value: name, Score: 3 / float64(len(name)), Expires: int64(len(name) / 3)})
		}
		for typ := Hash; typ < Unknown; typ++ {
			e := kv.Entry{Value: value, ContentType: typ.ContentType()}
			SetKeyExpiry(&e, 7)
			if KeyExpiry(&e) != 7 || e.Expires > 7 {
				t.Fatalf("%s %q expires at %d with its key at %d", typ, value, e.Expires, KeyExpiry(&e))
			}
			DropExpired(&e, FirstFieldExpiry(&e))
			c, err := Open(typ, value)
			if err != nil {
				continue
			}
			original, valid := string(value), Validate(typ, value) == nil
			for i := 0; i < len(elements) && typ == Stream; i++ {
				elements[i].Score = 0 // only a sorted set may have any, and Stream is the last type
			}
			c.Put(Always, elements...)
			if _, index := c.Find(elements[0].Name); index < 0 {
				t.Fatalf("%s: an added element is missing", typ)
			}
			c.DeleteAt(c.Len() / 2)
			c.Expire(1)
			c.Prepare(nil)
			if err := Validate(typ, c.Bytes()); valid && c.Len() > 0 && err != nil || string(value) != original {
				t.Fatalf("%s %q became %q, and its copy %q: %v", typ, original, value, c.Bytes(), err)
			}
		}
	})
}
