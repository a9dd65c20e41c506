package httpapi

import (
	"context"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Preview forecasts that n1 lacks space.
func (f *fake) Preview(context.Context, topology.Intent) (node.Forecast, error) {
	var out node.Forecast
	out.Nodes = slices.Grow(out.Nodes, 1)[:1] // The type of the elements is internal to package node.
	out.Nodes[0].Name = "n1"
	out.Nodes[0].Receives = 2048
	out.Nodes[0].Needs = 2048
	out.Nodes[0].Verdict = "short"
	return out, nil
}

func TestPlanReportsAShortage(t *testing.T) {
	t.Parallel()
	w := ask(newFake(t).serve(t, Config{}), "GET", "/v1/cluster/plan?leave=true", "")
	want := `"fits":false,"shortage":"n1 would receive about 2.0 KiB and has space for 0 B"`
	if w.Code != 200 || !strings.Contains(w.Body.String(), want) {
		t.Errorf("GET /v1/cluster/plan: got %d %s, want 200 with %s", w.Code, w.Body, want)
	}
}

func TestParseIntent(t *testing.T) {
	t.Parallel()
	parse := func(text string) (topology.Intent, error) {
		query, err := url.ParseQuery(text)
		if err != nil {
			t.Fatal(err)
		}
		return parseIntent(query)
	}
	for query, want := range map[string]topology.Intent{
		"":                     {},
		"leave=true":           {Leave: true},
		"forget=n3&force=true": {Forget: "n3", Force: true},
		"layout=scattered":     {Layout: new(ring.Scattered)},
		`forget=n3&nodes=[{"name":"n5","zone":"","capacity":9}]`: {Forget: "n3", Nodes: []topology.NodeIntent{{Name: "n5", Zone: new(""), Capacity: 9}}},
	} {
		if got, err := parse(query); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("parse(%q) = %+v, %v; want %+v", query, got, err, want)
		}
	}
	for query, want := range map[string]string{
		"leave=true&replicas=2":               "cannot be combined",
		"force=true":                          "only to forget",
		"forget=":                             "name is missing",
		"replica=5":                           "unknown parameter",
		"replicas=0":                          "want 1 to 7",
		`nodes=[{"name":"a"}],[{"name":"b"}]`: "after the JSON value",
		`nodes=[{"name":"a","name":"b"}]`:     "given twice",
		`nodes=[{}]`:                          "has no name",
		`nodes=[{"name":"a","size":1}]`:       "unknown field",
		`nodes=[{"name":"a","weight":-1}]`:    "negative",
	} {
		if _, err := parse(query); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", query, err, want)
		}
	}
}
