package jsonfile

import (
	"errors"
	"io"
	"strings"
	"testing"
)

func TestReadsTheListInAWrapper(t *testing.T) {
	t.Parallel()
	const want = "{\"n\":1}\n{\"n\":2}\n"
	for _, test := range []struct{ path, in string }{
		{"data", `{"x":{"data":[{"n":0}]},"big":1e999,"data":[{"n":1}, {"n":2}],"y":[[],{}]}`},
		{"a.b", `{"b":[{"n":0}],"a":{"a":{"b":[]},"b":[{"n":1},{"n":2}]}}`},
		{"a.b", `{"a":{},"a.b":[{"n":1},{"n":2}]}`},
		{"data", `[{"data":[{"n":1}]},{"data":[]},{"data":[{"n":2}]}]`},
	} {
		if got, err := io.ReadAll(flatten(test.in, test.path)); string(got) != want || err != nil {
			t.Errorf("%s: %q, %v", test.in, got, err)
		}
		for end := 1; end < len(test.in); end++ {
			if got, err := io.ReadAll(flatten(test.in[:end], test.path)); err == nil {
				t.Errorf("%s was read as %q", test.in[:end], got)
			}
		}
	}
}

func TestAMissingListIsAnError(t *testing.T) {
	t.Parallel()
	for _, in := range []string{``, `[]`, `{}`, `{"Data":[]}`, `{"data":null}`, `{"data":{"n":1}}`, `[{"n":1}]`, `5`, `{"data":[{"n":1}]} {"error":"x"}`} {
		if _, err := io.ReadAll(flatten(in, "data")); !errors.Is(err, ErrNoList) {
			t.Errorf("%s: %v", in, err)
		}
	}
	if _, err := io.ReadAll(flatten(`{"a.b":[],"a":{"b":[]}}`, "a.b")); err == nil || !strings.Contains(err.Error(), "second list") {
		t.Errorf("two lists: %v", err)
	}
}

func TestOnlyEachObjectInAWrapperIsLimited(t *testing.T) {
	t.Parallel()
	const most, count = 4096, 1000
	list := "[" + strings.Repeat(`{"id":"0123456789"},`, count-1) + "{}]"
	got, err := io.ReadAll(newFlattener(strings.NewReader(`{"before":`+list+`,"data":`+list+`}`), "data", most))
	if n := strings.Count(string(got), "\n"); n != count || err != nil {
		t.Errorf("%d objects, %v", n, err)
	}
}

func TestShapeNamesListsEvenIfTheInputIsCutOff(t *testing.T) {
	t.Parallel()
	shape, _ := DetectShape(strings.NewReader(`{"tags":["a"],"links":[{"a":"]"}],"hits":{"hits":[{"_id":1},{"_id":2},{"_id":3},{"_id":4},{"_id`), ShapeOptions{})
	lists := shape.Lists()
	if len(lists) != 2 || lists[0].Path != "links" || shape.MainList().Path != "hits.hits" {
		t.Errorf("got %d lists, and the main one at %q", len(lists), shape.MainList().Path)
	}
}
