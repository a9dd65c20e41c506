package httpapi

import (
	"net/http"
	"strings"
	"testing"
)

func TestListingRefusesParametersThatWouldChangeItsResult(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	for query, advice := range map[string]string{
		"prefx=a/": "prefix", "Limit=1": "limit", "separatr=/": "separator", "delimiter=/": "separator",
		"reverse": "true or false", "sort=true&order=desc": "reverse=true", "sort_order=DESCEND": "reverse=true",
		"revrse=true": "reverse=true", "Reverse=true": "reverse=true", "reverse=true&sort=false": "sort=false",
		"reverse=true&order=asc": "alone selects", "reverse=true&reverse=false": "reverse",
		"order=asc": "sort=true", "offset=4": "cursor", "page=2": "cursor", "start-after=a": "start", "max-keys=1": "limit",
		"type=HASH": "SCAN with TYPE", "End=a": "end", "sart=a": "start", "revision=7": "current keys", "database=1": "db", "separator=/&match=a*": "use prefix",
		"separator=" + strings.Join(strings.Split("abcdefghijklmnopq", ""), "&separator="): "the limit is 16",

		"count": "count=true", "count=1": "count=true", "count=100": "limit", "Count=true": "count=true", "count_only=true": "count=true", "count=true&count=false": "count",
		"count=true&limit=1": "with limit", "count=true&values=true": "with values", "count=true&separator=/": "with separator",

		"separator=/&cursor=~YQ":               "not from a listing with a separator",
		"separator=/&cursor=.~YQ.":             "from a reverse listing",
		"separator=/&cursor=.YQ.&reverse=true": "from an ascending listing",
	} {
		if w := ask(s, "GET", "/v1/keys?"+query, ""); w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), advice) {
			t.Errorf("%s: got %d %s; want 400 that mentions %q", query, w.Code, w.Body, advice)
		}
	}
}

func TestListingIgnoresHarmlessParameters(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	const queries = "trace_id=1 _=17 t=1 cb=2 env=prod batch=7 recurse keys raw stale keys_only=true list-type=2 consistency=quorum r=2 " +
		"reverse=false reversed=false reverse=true&order=desc reverse=true&sort=true offset=0 page=1 sort=true&order=asc delimiter= separator= " +
		"rnd=0.42 rev=5f3a1c rev=7 key=apikey watch=false type=json eid=1 and=1 dbg=1 bd=1 count=false mount=a count=true&sort=true"
	for query := range strings.FieldsSeq(queries) {
		if w := ask(s, "GET", "/v1/keys?"+query, ""); w.Code != http.StatusOK {
			t.Errorf("%s: got %d %s; want 200", query, w.Code, w.Body)
		}
	}
}

func TestListingConfirmsSeveralSeparatorsAndIgnoresEmptyOnes(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	for query, end := range map[string]string{
		"separator=&separator=":              `{"keys":[],"cursor":"","complete":true}`,
		"reverse=true":                       `"cursor":"","complete":true,"sorted":true,"reverse":true}`,
		"separator=/":                        `"folders":[],"cursor":"","complete":true,"sorted":true}`,
		"separator=/&separator=/":            `"folders":[],"cursor":"","complete":true,"sorted":true}`,
		"separator=&separator=/":             `"folders":[],"cursor":"","complete":true,"sorted":true}`,
		"separator=/&separator=&separator=:": `"folders":[],"cursor":"","complete":true,"sorted":true,"separators":2}`,
	} {
		if w := ask(s, "GET", "/v1/keys?"+query, ""); !strings.HasSuffix(w.Body.String(), end+"\n") {
			t.Errorf("%s: got %d %s; want a page that ends with %s", query, w.Code, w.Body, end)
		}
	}
}
