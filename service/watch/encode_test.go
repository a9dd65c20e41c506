package watch

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/kv"
)

func TestLargeValuesAreEncodedWithoutACopy(t *testing.T) {
	t.Parallel()
	for _, unit := range []string{"v", "a€\"\\\n\r\x00<\u2028😀", "\xff\x00"} {
		c := newChange(&dirty{key: "k"}, kv.Entry{Value: []byte(strings.Repeat(unit, 20_002)), Expires: 1000}, false)
		var text bytes.Buffer
		out := bufio.NewWriter(&text)
		if err := c.WriteJSON(out); err != nil {
			t.Fatal(err)
		}
		out.Flush()
		var got client.Event
		if err := json.Unmarshal(text.Bytes(), &got); err != nil || !reflect.DeepEqual(got, c.Document()) || !bytes.Equal(got.RawValue(), c.Value) {
			t.Errorf("%q: got %.100s, %v", unit, text.Bytes(), err)
		}
		if bytes.ContainsAny(text.Bytes(), "\r\n") || len(c.encoding.json) > changeOverhead {
			t.Errorf("%q: the JSON has a line break, or %d bytes of it are kept", unit, len(c.encoding.json))
		}
	}
}

func TestEventsAreASCII(t *testing.T) {
	t.Parallel()
	for _, repeats := range []int{1, 1000, 20_000} {
		c := newChange(&dirty{key: "Zoë"}, kv.Entry{Value: bytes.Repeat([]byte("ë€😀\u0085"), repeats)}, false)
		var text bytes.Buffer
		out := bufio.NewWriter(&text)
		var got client.Event
		err := errors.Join(c.WriteJSON(out), out.Flush(), json.Unmarshal(text.Bytes(), &got))
		isASCII := utf8.RuneCount(text.Bytes()) == text.Len()
		if err != nil || !isASCII || !reflect.DeepEqual(got, c.Document()) {
			t.Errorf("%d repeats: got %.100s, %v", repeats, text.Bytes(), err)
		}
	}
}
