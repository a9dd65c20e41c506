package httpapi

import (
	"net/http"
	"strings"
	"testing"
)

func TestExportRefusesFiltersThatItWouldIgnore(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	for query, advice := range map[string]string{
		"match=a*": "/v1/keys", "start=a": "/v1/keys", "end=b": "/v1/keys", "prefix=a&Match=a*": "/v1/keys",
		"separator=/": "/v1/keys", "limit=1": "/v1/keys", "cursor=x": "/v1/keys", "pattern=a*": "/v1/keys",
		"prefx=a": `mean \"prefix`, "Prefix=a": `mean \"prefix`, "prefix[]=a": `mean \"prefix`, "snice=2030-01-01T00:00:00Z": `mean \"since`,
		"reverse=true": "unsorted", "db=1": "db applies only", "database=1": "db applies only",
	} {
		if w := ask(s, "GET", "/v1/export?"+query, ""); w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), advice) {
			t.Errorf("%s: got %d %s; want 400 that mentions %q", query, w.Code, w.Body, advice)
		}
	}
}

func TestExportIgnoresHarmlessParameters(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	ask(s, "PUT", "/v1/kv/a", "1")
	const queries = "prefix=a versions=true db=0 reverse=false match= start= end= cursor= separator= limit=0 match=* limit=-1 cursor=0 stat=1 values=true consistency=quorum r=2 " +
		"trace_id=1 _=17 t=1 cb=2 v=3 version=3 env=prod rnd=0.42 rev=7 key=apikey batch=7 patch=1 watch=false port=80 eid=1 dbg=1 dc=eu1"
	for query := range strings.FieldsSeq(queries) {
		if w := ask(s, "GET", "/v1/export?"+query, ""); w.Code != http.StatusOK || !strings.Contains(w.Body.String(), `"key":"a"`) {
			t.Errorf("%s: got %d %s; want 200 and the key", query, w.Code, w.Body)
		}
	}
}
