package condtxn

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn"
)

const transfer = `{"if":[{"key":"alice","at_least":30}],"then":[{"op":"add","key":"alice","by":-30},{"op":"add","key":"bob","by":30}]}`

var testLimits = Limits{Key: 100, Value: 100, Steps: 100, Read: 1000}

// Whatever Parse accepts, encoding/json reads the same way.
func FuzzParse(f *testing.F) {
	f.Add(transfer)
	f.Add(` { "else" : [ { "value_b64" : "/w==" , "op" : "put" , "key" : "a\"\\,}" } , {"op":"append","key":"k","value":""} ] } `)
	f.Add(`{"then":[{"op":"add","key":"k","by":{"a":[1]}}]}`)
	f.Add(`{"then":[{"op":"delete","prefix":"a/","end_b64":"/w=="},{"op":"list","start":"a","limit":1,"reverse":true}]}`)
	f.Fuzz(func(t *testing.T, doc string) {
		doc = strings.ToValidUTF8(doc, "?")
		r, err := Parse([]byte(doc), testLimits, auth.Cluster)
		if err != nil {
			return
		}
		var want client.Txn
		if err := json.Unmarshal([]byte(doc), &want); err != nil || r.steps != len(want.If)+len(want.Then)+len(want.Else) {
			t.Fatalf("parsed %d steps, want %+v, %v", r.steps, want, err)
		}
		for section, ops := range map[int][]client.TxnOp{thenSection: want.Then, elseSection: want.Else} {
			d := txn.Decode(r.sections[section])
			for _, op := range ops {
				got, raw := decodeStep(d), client.BatchResult{Key: op.Key, KeyB64: op.KeyB64, Value: op.Value, ValueB64: op.ValueB64}
				if opNames[got.kind] != op.Op || string(got.key) != raw.RawKey() || op.By == nil && string(got.operand) != string(raw.RawValue()) {
					t.Errorf("parsed %+v, want %+v", got, op)
				}
				if s := got.selection; s != nil && (s.limit != op.Limit || s.reverse != op.Reverse || s.values != op.Values) {
					t.Errorf("parsed %+v, want %+v", s, op)
				}
			}
		}
	})
}

func addAnswer(t testing.TB, doc string, grant *auth.Grant) []byte {
	r, err := Parse([]byte(doc), testLimits, grant)
	if err != nil {
		t.Fatal(err)
	}
	data := make(txn.Encoder, 0, 64)
	data.Bool(true)
	for range 2 {
		data.Bool(true)
		data.Entry(&kv.Entry{Value: []byte("70")})
	}
	out, err := Answer{r, data}.JSON()
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func TestSumNeedsReadPermission(t *testing.T) {
	t.Parallel()
	for permissions, shown := range map[auth.Permission]bool{auth.Write: false, auth.Read | auth.Write: true} {
		out := addAnswer(t, `{"then":[{"op":"add","key":"k","by":0}]}`, &auth.Grant{Permissions: permissions})
		if strings.Contains(string(out), `"value":"70"`) != shown {
			t.Errorf("with %v: %s", permissions.Names(), out)
		}
	}
}

func BenchmarkParseAndRender(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		addAnswer(b, transfer, auth.Cluster)
	}
}

func BenchmarkParse(b *testing.B) {
	puts := func(count int, value string) string {
		put := `{"op":"put","key":"user/1","value":"` + value + `"}`
		return `{"then":[` + strings.Repeat(put+",", count-1) + put + `]}`
	}
	limits := Limits{Key: 100, Value: 1 << 20, Steps: 100}
	for _, test := range []struct{ name, doc string }{
		{"transfer", transfer},
		{"many", puts(100, strings.Repeat("v", 100))},
		{"large", puts(1, strings.Repeat("v", 64<<10))},
		{"escaped", puts(10, strings.Repeat(`{\"name\":\"value\"}`, 50))},
	} {
		b.Run(test.name, func(b *testing.B) {
			doc := []byte(test.doc)
			b.ReportAllocs()
			for b.Loop() {
				if _, err := Parse(doc, limits, auth.Cluster); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func TestRangesOfATransactionAreLimited(t *testing.T) {
	t.Parallel()
	for ranges, want := range map[int]error{maxRanges: nil, maxRanges + 1: client.ErrTooLarge} {
		doc := `{"then":[` + strings.Repeat(`{"op":"list"},`, ranges) + `{"op":"get","key":"k"}]}`
		if _, err := Parse([]byte(doc), Limits{Key: 1, Steps: 2 * maxRanges}, auth.Cluster); !errors.Is(err, want) {
			t.Errorf("%d ranges: got %v, want %v", ranges, err, want)
		}
	}
}
