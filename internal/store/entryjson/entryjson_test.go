package entryjson_test

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/entryjson"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
)

func TestListedKeyIsEncodedAsKeyInfo(t *testing.T) {
	t.Parallel()
	for _, entry := range []kv.Entry{
		{Key: []byte("é\"\\\n\x00"), Value: []byte("omitted"), Version: kv.Version{Time: 1, Node: 2}},
		{Key: []byte("\xff"), Expires: 1 << 62},
		{Key: []byte("hash"), Expires: 1234, ContentType: collection.Hash.ContentType()},
	} {
		e := node.Listed{Entry: entry, Size: 7}
		want, err := json.Marshal(service.KeyInfo(&e))
		if got := entryjson.AppendListed(nil, &e.Entry, e.Size, false); err != nil || string(got) != string(want) {
			t.Errorf("got %s, want %s, %v", got, want, err)
		}
	}
}

func BenchmarkAppendListed(b *testing.B) {
	value := bytes.Repeat([]byte(`"field":"0123456789abcdef0123456789abc",`), 25)
	e := node.Listed{Entry: kv.Entry{Key: []byte("user/0000042/doc7"), Value: value, ContentType: "application/json"}}
	var out []byte
	b.ReportAllocs()
	for b.Loop() {
		out = entryjson.AppendListed(out[:0], &e.Entry, len(value), true)
	}
}
