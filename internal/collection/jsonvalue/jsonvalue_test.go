package jsonvalue

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
)

var collections = []struct {
	typ             collection.Type
	doc, want, fail string
}{
	{typ: collection.Hash, doc: ` {"b": 1.50, "a": {"b64":"/w=="}} `, want: `{"b":"1.50","a":{"b64":"/w=="}}`},
	{typ: collection.Hash, doc: `[[{"b64":"/w=="},""],["","\u0000"]]`, want: `[[{"b64":"/w=="},""],["","\u0000"]]`},
	{typ: collection.Hash, doc: `{"b64":"eA=="}`, want: `[["b64","eA=="]]`},
	{typ: collection.List, doc: `["x",{"b64":"eA=="}]`, want: `["x","x"]`},
	{typ: collection.SortedSet, doc: `{"a":"inf","b":5e-324,"c":"-inf"}`, want: `[["c","-inf"],["b",5e-324],["a","inf"]]`},
	{typ: collection.Hash, doc: `{"a":"1","a":"2"}`, fail: "occurs twice"},
	{typ: collection.Hash, doc: `[["a"]]`, fail: "two values"},
	{typ: collection.Hash, doc: `[["a","b","c"]]`, fail: "two values"},
	{typ: collection.Hash, doc: `{"a"}`, fail: "invalid JSON"},
	{typ: collection.Set, doc: `{"a":"b"}`, fail: "must be a JSON array"},
	{typ: collection.Set, doc: `["a",null]`, fail: "element 1"},
	{typ: collection.List, doc: `[]`, fail: "at least one"},
	{typ: collection.List, doc: `["a"`, fail: "invalid JSON"},
	{typ: collection.List, doc: `["a"]]`, fail: "unexpected data"},
	{typ: collection.List, doc: `[{"b64":"?"}]`, fail: "base64"},
	{typ: collection.SortedSet, doc: `{"a":"nan"}`, fail: "not a number"},
	{typ: collection.SortedSet, doc: `{"a":1e999}`, fail: "score"},
}

func TestCollections(t *testing.T) {
	t.Parallel()
	for _, c := range collections {
		value, err := ParseCollection(c.typ, []byte(c.doc), 100)
		if c.fail != "" {
			if err == nil || !strings.Contains(err.Error(), c.fail) {
				t.Errorf("%s: %v, want %q", c.doc, err, c.fail)
			}
		} else if got, _ := AppendCollection(nil, c.typ, value); err != nil || string(got) != c.want {
			t.Errorf("%s: %s, %v, want %s", c.doc, got, err, c.want)
		}
	}
}

func TestWorstCasesFitExpansionAndLimit(t *testing.T) {
	t.Parallel()
	for _, typ := range []collection.Type{collection.Hash, collection.List, collection.Set, collection.SortedSet} {
		elements := make([]collection.Element, 3*listChunk)
		for i := range elements {
			elements[i] = collection.Element{Name: []byte{0x80 | byte(i>>8), byte(i)}, Value: []byte{0xff}, Score: math.Float64frombits(0x82 << 56)}
		}
		value, _ := collection.Encode(typ, elements)
		doc, err := AppendCollection(nil, typ, value)
		if err != nil || len(doc) > Expansion*len(value) {
			t.Errorf("%s: %d bytes became %d, %v", typ, len(value), len(doc), err)
		}
		if back, err := ParseCollection(typ, doc, len(value)); err != nil || !bytes.Equal(back, value) {
			t.Errorf("%s changed at the limit: %v", typ, err)
		}
		if _, err := ParseCollection(typ, doc, len(value)-1); !errors.Is(err, kv.ErrTooLarge) {
			t.Errorf("%s above the limit: %v", typ, err)
		}
	}
}

func TestOnlyExportsShowFieldTTLs(t *testing.T) {
	t.Parallel()
	const doc = `[["a","1",1700000000000],["b","2"]]`
	value, err := ParseCollection(collection.Hash, []byte(doc), 100)
	exported, _ := AppendExport(nil, collection.Hash, value)
	if read, _ := AppendCollection(nil, collection.Hash, value); err != nil || string(exported) != doc || string(read) != `{"a":"1","b":"2"}` {
		t.Errorf("exported %s and read %s: %v", exported, read, err)
	}
	for _, at := range []string{"0", "-1", "1.5", `"5"`, "281474976710656", "[]"} {
		if _, err := ParseCollection(collection.Hash, []byte(`[["a","1",`+at+`]]`), 100); err == nil || !strings.Contains(err.Error(), "Unix milliseconds") {
			t.Errorf("%s: got %v", at, err)
		}
	}
}

func TestReplies(t *testing.T) {
	t.Parallel()
	a, binary := resp.String("a\r\n"), resp.String("\xff")
	for want, reply := range map[string]resp.Value{
		`["OK",null,null,-1,[],{}]`:               resp.Array(resp.OK(), resp.Null(), resp.NullArray(), resp.Int(-1), resp.Set(), resp.Map()),
		`{"a\r\n":[{"b64":"/w=="}],"OK":null}`:    resp.Map(a, resp.Array(binary), resp.OK(), resp.Null()),
		`[["OK",[1]],[{"b64":"/w=="},null]]`:      resp.Map(resp.OK(), resp.Array(resp.Int(1)), binary, resp.Null()),
		`[["a\r\n",0.5],[{"b64":"/w=="},"-inf"]]`: resp.Pairs(a, resp.Double(0.5), binary, resp.Double(math.Inf(-1))),
		`[{"error":"ERR x"},[["error","OK"]]]`:    resp.Array(resp.Fail(resp.Error("ERR x")), resp.Map(resp.String("error"), resp.OK())),
		`[true,"12","x"]`:                         resp.Encoded([]byte("*3\r\n#t\r\n(12\r\n=5\r\ntxt:x\r\n")),
	} {
		if got, err := AppendReply(nil, reply.AppendAs(nil, true)); err != nil || string(got) != want {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
	}
}

func FuzzCollection(f *testing.F) {
	for _, c := range collections {
		f.Add(uint8(c.typ-1), []byte(c.doc))
	}
	f.Add(uint8(0), []byte(`[["a","b",5],["c","d"]]`))
	f.Fuzz(func(t *testing.T, n uint8, doc []byte) {
		typ := collection.Hash + collection.Type(n%4)
		value, err := ParseCollection(typ, doc, 1<<20)
		if err != nil {
			return
		}
		again, _ := AppendExport(nil, typ, value)
		back, err := ParseCollection(typ, again, 1<<20)
		if err = errors.Join(err, collection.Validate(typ, value)); err != nil || !json.Valid(doc) || !bytes.Equal(back, value) {
			t.Errorf("%s became %s: %v", doc, again, err)
		}
	})
}

func FuzzCommandAndReply(f *testing.F) {
	f.Add([]byte(`["SET",{"b64":"/w=="},1]`))
	f.Add([]byte("%2\r\n+a\r\n*1\r\n,inf\r\n$1\r\nb\r\n:1\r\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if doc, err := AppendReply(nil, data); err == nil && !json.Valid(doc) {
			t.Errorf("%q became %s", data, doc)
		}
		args, err := ParseCommand(data, 100)
		if err != nil {
			return
		}
		var items []resp.Value
		for _, arg := range args {
			items = append(items, resp.Bulk(arg))
		}
		doc, _ := AppendReply(nil, resp.Array(items...).AppendAs(nil, true))
		if back, err := ParseCommand(doc, 100); err != nil || !json.Valid(data) || !slices.EqualFunc(back, args, bytes.Equal) {
			t.Errorf("%s became %s: %v", data, doc, err)
		}
	})
}

func TestLargeValuesOfControlCharactersAreBase64(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		unit  string
		count int
		text  bool
	}{{"\x00", 1 << 20, true}, {"\x00", 1<<20 + 1, false}, {"a\r\n\t", 1 << 19, true}, {"\x1b[0mtext", 1 << 18, true}} {
		data := bytes.Repeat([]byte(test.unit), test.count)
		text, _ := TextOrBytes(data)
		if doc := appendString(nil, data); (doc[0] == '"') != test.text || (text != nil) != test.text {
			t.Errorf("%+v: got %.20s", test, doc)
		}
	}
}
