package httpapi

import (
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
)

func TestLayoutRoutePlansOrSetsAValidLayout(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	s := f.serve(t, Config{})
	for _, test := range []struct {
		method, name string
		err          error
		status       int
		want         string
	}{
		{"GET", "grouped", nil, 200, `{"from":"scattered","to":"grouped","changes":true,"moved":16,"bytes_to_copy":1600}`},
		{"POST", "scattered", nil, 204, ""},
		{"POST", "striped", nil, 400, "want grouped or scattered"},
		{"GET", "grouped", feature.ErrDisabled, 501, "feature not enabled"},
		{"POST", "grouped", kv.ErrFull, 507, "full"},
		{"POST", "grouped", node.ErrBusy, 409, "in progress"},
	} {
		f.relayout = func(layout ring.Layout) error {
			if layout.String() != test.name {
				t.Errorf("%s %s asks for %v", test.method, test.name, layout)
			}
			return test.err
		}
		w := ask(s, test.method, "/v1/cluster/layout/"+test.name, "")
		if w.Code != test.status || !strings.Contains(w.Body.String(), test.want) {
			t.Errorf("%s %s when the node returns %v: got %d %s, want %d with %q",
				test.method, test.name, test.err, w.Code, w.Body, test.status, test.want)
		}
	}
}
