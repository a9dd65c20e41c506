package jsonfile

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/thunderdb/thunderdb/internal/ingest"
)

const (
	ownRecord   = `{"key":"a","value":"1"}`
	consulEntry = `{"key":"a","flags":0,"value":"ZGIx"}`
	etcdEntry   = `{"key":"YQ==","mod_revision":2,"value":"ZGIx"}`
)

func TestChooseShape(t *testing.T) {
	t.Parallel()
	long := `{"id":"` + strings.Repeat("x", 2*ingest.SampleBytes) + `"}`
	for _, test := range []struct {
		in      string
		opts    ShapeOptions
		framing Framing
		content Content
		keyless bool
		err     string
	}{
		{in: "", content: Records},
		{in: "\ufeff\n" + ownRecord + "\r\n" + ownRecord, content: Records},
		{in: `{"key":"a","value":"ZGIx"}`, content: Records},
		{in: ownRecord + " " + ownRecord, framing: InStream, content: Records},
		{in: "{\n\"key\":\"a\"}", framing: InStream, content: Records},
		{in: "[" + ownRecord + "]", framing: InArray, content: Records},
		{in: " [\n]", framing: InArray, content: Records},

		// Faulty lines do not hide the records behind them.
		{in: "[INFO] start\n" + ownRecord, content: Records},
		{in: `{"key":"a","value":` + "\n" + ownRecord + "\n" + ownRecord, content: Records},
		{in: strings.Repeat(`{"note":1}`+"\n", 30) + ownRecord, content: Rows},
		{in: `{"Key":"a","vaule":"1"}`, content: Rows},

		{in: `{"id":1}` + "\n" + `{"id":2}`, content: Rows, keyless: true},
		{in: `[{"id":1}]`, framing: InArray, content: Rows, keyless: true},
		{in: long + "\n{bad\n", opts: ShapeOptions{AnyObjects: true}, content: Rows},
		{in: long + "\n{\n\"id\":2}", opts: ShapeOptions{AnyObjects: true}, framing: InStream, content: Rows, keyless: true},
		{in: long + "\n{\n\"id\":2}", opts: ShapeOptions{AnyObjects: true, Slow: true}, framing: InStream, content: Rows, keyless: true},

		{in: `{"a":"1","b":{"c":2}}`, content: Object},
		{in: "{\n\"a\":\"1\"}\n", framing: InStream, content: Object},
		{in: `{"a":"1"}`, opts: ShapeOptions{NDJSON: true}, content: Rows},
		{in: `{"key":"secret","host":"db1"}`, content: Rows},
		{in: `{"key":0,"a":1,"b":2,"c":3,"d":4,"e":5,"f":6,"g":7,"h":8,"i":9,"j":10}`, opts: ShapeOptions{Slow: true}, content: Object},
		{in: `{"a":"1","b":`, content: Records, err: "unexpected EOF"},
		{in: `{"a":"1",}`, content: Records, err: "invalid character"},
		{in: `{"a":"1","caf` + "\xe9" + `":"2"}`, content: Rows, err: "not UTF-8"},

		{in: "[" + consulEntry + "]", framing: InArray, content: Consul},
		{in: consulEntry + "\n" + consulEntry, content: ConsulEntries},
		{in: `[{"key":"a","flags":0,"value":"not base64"}]`, framing: InArray, content: Rows},
		{in: `[{"key":"a","value":"ZGIx","flags":1,"ttl":"1"}]`, framing: InArray, content: Rows},
		{in: `{"header":{"revision":1}}`, opts: ShapeOptions{NDJSON: true}, content: Etcd},
		{in: `{"kvs":[` + etcdEntry + `]}`, content: Etcd},
		{in: "[" + etcdEntry + "]", framing: InArray, content: EtcdEntries},
		{in: `{"action":"get","node":{"key":"/a"}}`, content: Rows, err: "v2 API"},

		// etcd writes its names in lower case, and each once.
		{in: `{"action":"deploy","Node":{"name":"a"}}`, content: Object},
		{in: `{"Header":{"revision":3},"count":1}`, content: Object},
		{in: `{"KVS":{"last_revision":3}}`, content: Object},
		{in: `{"Node":1,"action":"get","node":{"key":"/a"}}`, content: Object},
		{in: `{"Header":1,"header":{"revision":3}}`, content: Object},
		{in: `{"action":"deploy","node":{},"node":"a"}`, content: Object},
		{in: `{"data":[` + ownRecord + `],"data":[]}`, content: Object},

		{in: `{"data":[` + ownRecord + `]}`, content: Rows, keyless: true},
		{in: `{"data":[` + ownRecord + `]}`, opts: ShapeOptions{Records: "data"}, framing: InWrapper, content: Records},
		{in: `{"data":[{"id":1}]}`, opts: ShapeOptions{Records: "data"}, framing: InWrapper, content: Rows, keyless: true},
	} {
		// The shape must not depend on how the input arrives.
		for _, input := range []io.Reader{strings.NewReader(test.in), iotest.OneByteReader(strings.NewReader(test.in))} {
			opening := readOpening(input, test.opts)
			shape := chooseShape(opening, test.opts)
			got := fmt.Sprintln(shape.Framing, shape.Content, shape.Keyless, shape.Err != nil)
			want := fmt.Sprintln(test.framing, test.content, test.keyless, test.err != "")
			if got != want || !strings.Contains(fmt.Sprint(shape.Err), test.err) {
				t.Errorf("%.80q: got %s and error %v, want %s", test.in, got, shape.Err, want)
			}
			if all, err := io.ReadAll(input); string(opening.text())+string(all) != strings.TrimPrefix(test.in, "\ufeff") || err != nil {
				t.Errorf("%.80q was passed on as %.80q, %v", test.in, all, err)
			}
		}
	}
}

func TestDetectShapeReadsOnlyTheStartOfALargeObject(t *testing.T) {
	t.Parallel()
	element := `{"id":1,"text":"` + strings.Repeat("x", 1<<20) + `"},`
	input := strings.NewReader(`{"data":[` + strings.Repeat(element, 20))
	shape, _ := DetectShape(input, ShapeOptions{AnyObjects: true})
	if input.Len() == 0 || shape.Framing != InStream || shape.MainList().Path == "" {
		t.Errorf("%d bytes are left, the framing is %d, and a list was seen: %t", input.Len(), shape.Framing, shape.MainList().Path != "")
	}
}

// stalledPipe fails a test that waits for it.
type stalledPipe struct {
	t     *testing.T
	after string
}

func (p stalledPipe) Read([]byte) (int, error) {
	p.t.Errorf("waited for input after %q", p.after)
	return 0, io.EOF
}

func TestDetectShapeDoesNotWaitForASlowPipe(t *testing.T) {
	t.Parallel()
	for in, opts := range map[string]ShapeOptions{
		ownRecord + "\n":                       {Slow: true},
		`{"note":1}` + "\n" + ownRecord + "\n": {Slow: true},
		`{"key":"a","vaule":"1"}` + "\n":       {Slow: true},
		"[" + consulEntry:                      {Slow: true},
		`{"id":1}` + "\n":                      {Slow: true, AnyObjects: true},
		`{"data":[{"id":1}`:                    {Slow: true, AnyObjects: true, Records: "data"},
		`{"kvs":[`:                             {Slow: true, AnyObjects: true, IsKnown: true},
	} {
		DetectShape(io.MultiReader(strings.NewReader(in), stalledPipe{t, in}), opts)
	}
}
