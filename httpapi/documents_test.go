package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/service"
)

func TestListingPagesThroughLiveKeysAndValidatesItsParameters(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	s := f.serve(t, Config{Now: func() time.Time { return time.Unix(3_000_000_000, 0) }})
	ask(s, "PUT", "/v1/kv/p%2Fa", "123")
	ask(s, "PUT", "/v1/kv/p%FF?ttl=500ms", "")
	ask(s, "PUT", "/v1/kv/q", "")
	ask(s, "PUT", "/v1/kv/p-deleted", "")
	ask(s, "DELETE", "/v1/kv/p-deleted", "")
	first := ask(s, "GET", "/v1/keys?prefix=p&limit=1", "")
	want := `{"keys":[{"key":"p/a","etag":"\"0190000000010000-0000000000000007\"","size":3}],"cursor":"cP8=","complete":false}` + "\n"
	if first.Body.String() != want {
		t.Errorf("first page: got %swant %s", first.Body, want)
	}
	second := ask(s, "GET", "/v1/keys?prefix=p&limit=1&cursor=cP8=", "")
	want = `{"keys":[{"key_b64":"cP8=","etag":"\"0190000000020000-0000000000000007\"","size":0,` +
		`"expires":"2065-01-24T05:20:00.5Z"}],"cursor":"","complete":true}` + "\n"
	if second.Body.String() != want {
		t.Errorf("second page: got %swant %s", second.Body, want)
	}
	if w := ask(s, "GET", "/v1/keys?prefix=none", ""); w.Body.String() != `{"keys":[],"cursor":"","complete":true}`+"\n" {
		t.Errorf("listing of an unused prefix: got %s, want an empty, complete page", w.Body)
	}
	for _, bad := range []string{"limit=0", "limit=10001", "limit=x", "cursor=!"} {
		if w := ask(s, "GET", "/v1/keys?"+bad, ""); w.Code != http.StatusBadRequest {
			t.Errorf("GET /v1/keys?%s: got %d %s, want 400", bad, w.Code, w.Body)
		}
	}
	var asked int
	f.list = func(req node.ListRequest) error { asked = req.Limit; return nil }
	for query, want := range map[string]int{"": 1000, "?limit=10000": 10_000} {
		ask(s, "GET", "/v1/keys"+query, "")
		if asked != want {
			t.Errorf("GET /v1/keys%s asked the node for %d keys, want %d", query, asked, want)
		}
	}
	f.list = func(node.ListRequest) error { return errUnavailableForTest }
	if w := ask(s, "GET", "/v1/keys", ""); w.Code != http.StatusServiceUnavailable {
		t.Errorf("GET /v1/keys on an unavailable cluster: got %d %s, want 503", w.Code, w.Body)
	}
}

func TestKeysThatExpireAfterTheYear9999CanBeReadAndExported(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	s := f.serve(t, Config{})
	const maxExpiry = 253402300799999 // the end of the year 9999
	for key, expires := range map[string]int64{"late": maxExpiry + 1, "later": 253402318799000, "last": math.MaxInt64} {
		f.Entries[key] = kv.Entry{Key: []byte(key), Expires: expires, Version: kv.Version{Time: 1}}
		told := header(ask(s, "GET", "/v1/kv/"+key, ""), headerExpires)
		if _, err := time.Parse(time.RFC3339, told); err != nil {
			t.Errorf("GET %s: the expiry is not in RFC 3339 format: %v", key, err)
		}
	}
	var page client.KeyPage
	w := ask(s, "GET", "/v1/keys", "")
	if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil || len(page.Keys) != 3 {
		t.Errorf("GET /v1/keys: got %s, %v; want 3 keys", w.Body, err)
	}
	restored := newFake(t)
	wantResponse(t, ask(restored.serve(t, Config{}), "POST", bulkPath, ask(s, "GET", "/v1/export", "").Body.String(), asNDJSON), 200, `"stored":3`)
	for key, e := range restored.Entries {
		if e.Expires != maxExpiry {
			t.Errorf("%s was imported with the expiry %d, want the end of the year 9999", key, e.Expires)
		}
	}
}

func TestBatchRunsInOrderOrIsRefusedWholeIfInvalid(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{Limits: Limits{BatchOps: 7, Value: 10}})
	w := ask(s, "POST", "/v1/batch", `[
		{"op":"put","key":"a","value":"1"}, {"op":"put","key":"a","value":"<2>","ttl":"1h","content_type":"x/y"},
		{"op":"get","key":"a"}, {"op":"put","key_b64":"/w==","value_b64":"/g=="}, {"op":"get","key_b64":"/w=="},
		{"op":"delete","key":"a"}, {"op":"get","key":"a"}]`)
	want := `[{"op":"put","key":"a","status":201,"etag":"\"0190000000010000-0000000000000007\""},` +
		`{"op":"put","key":"a","status":204,"etag":"\"0190000000020000-0000000000000007\""},` +
		`{"op":"get","key":"a","status":200,"etag":"\"0190000000020000-0000000000000007\"","value":"<2>"},` +
		`{"op":"put","key_b64":"/w==","status":201,"etag":"\"0190000000030000-0000000000000007\""},` +
		`{"op":"get","key_b64":"/w==","status":200,"etag":"\"0190000000030000-0000000000000007\"","value_b64":"/g=="},` +
		`{"op":"delete","key":"a","status":204},{"op":"get","key":"a","status":404,"error":"key not found"}]` + "\n"
	if w.Code != http.StatusOK || w.Body.String() != want {
		t.Errorf("POST /v1/batch: got %d\n%swant 200\n%s", w.Code, w.Body, want)
	}
	if got := ask(s, "GET", "/v1/kv/%FF", ""); header(got, "Content-Type") != service.BinaryType {
		t.Errorf("GET of an untyped value: Content-Type = %q, want %q", header(got, "Content-Type"), service.BinaryType)
	}
	for target, doc := range map[string]string{"/v1/batch": `[]`, "/put": `{"a":1}`} { // PowerShell saves files with a byte order mark.
		if w := ask(s, "POST", target, charset.Mark+doc); w.Code != http.StatusOK {
			t.Errorf("POST %s with a byte order mark: got %d %s, want 200", target, w.Code, w.Body)
		}
	}
	if w := ask(s, "POST", "/v1/batch", `[]`); w.Code != 200 || w.Body.String() != "[]\n" {
		t.Errorf("empty batch: got %d %s, want 200 []", w.Code, w.Body)
	}
	if w := ask(s, "POST", "/v1/batch", `[{"op":"get","key":"a","key":"a"}]`); w.Code != http.StatusOK {
		t.Errorf("a field that is repeated with the same value: got %d %s, want 200", w.Code, w.Body)
	}
	put := `{"op":"put","key":"new","value":"1"}`
	for bad, want := range map[string]string{
		``: "JSON array", `{}`: "JSON array", `[` + put: "does not end", `[` + put + `]x`: "unexpected data after",
		`[` + put + `,{"op":"get"}]`:                                            "element 1: neither key nor key_b64",
		`[` + put + `,{"op":"post","key":"a"}]`:                                 `element 1: op \"post\": want`,
		`[` + put + `,{"op":"put","key":"a"}]`:                                  "element 1: neither value nor value_b64",
		`[{"op":"put","key":"a","value":"1","expires":"2030-01-01T00:00:00Z"}]`: `element 0: json: unknown field \"expires\"`,
		`[{"op":"put","key":"a","value":1}]`:                                    "element 0: value: want a JSON string, not a number",
		`["get"]`:                                                               "element 0: want a JSON object, not a string",
		`[` + put + `,{"op":"get","key":"a","op":"delete"}]`:                    `element 1: field \"op\" is given twice`,
		`[{"op":"get","key":""}]`:                                               "element 0: the key is empty",
		`[{"op":"get","key":"a","key_b64":"YQ=="}]`:                             "element 0: key and key_b64 are both",
		`[{"op":"put","key":"a","value":"1","ttl":"-1s"}]`:                      "element 0: ttl",
		`[{"op":"put","key":"a","value":"1","ttl":""}]`:                         "element 0: ttl",
		`[{"op":"put","key":"a","value":"1","content_type":"\n"}]`:              "element 0: the content type",
		`[{"op":"put","key":"a","value":"1","ttl":0}]`:                          "above zero",
		`[{"op":"put","key":"a","value":"1","ttl":true}]`:                       "element 0: ttl: want a number of seconds",
		`[{"op":"put","key":"a","value_b64":"!"}]`:                              "value_b64: illegal base64",
		`[{"op":"get","key":"\ud800"}]`:                                         "surrogate",
		"[{\"op\":\"get\",\"key\":\"\xff\"}]":                                   "not UTF-8",
	} {
		w := ask(s, "POST", "/v1/batch", bad)
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), want) {
			t.Errorf("batch %s: got %d %s, want 400 with %q", bad, w.Code, w.Body, want)
		}
	}
	for large, want := range map[string]string{
		`[` + put + `,{"op":"put","key":"a","value":"12345678901"}]`:   "element 1: the value of 11 bytes",
		`[` + put + strings.Repeat(`,{"op":"get","key":"a"}`, 7) + `]`: "more operations than the limit of 7",
	} {
		w := ask(s, "POST", "/v1/batch", large)
		if w.Code != http.StatusRequestEntityTooLarge || !strings.Contains(w.Body.String(), want) {
			t.Errorf("batch %s: got %d %s, want 413 with %q", large, w.Code, w.Body, want)
		}
	}
	if w := ask(s, "GET", "/v1/kv/new", ""); w.Code != http.StatusNotFound {
		t.Errorf("GET of a key that only refused batches write: got %d, want 404", w.Code)
	}
}

func TestBatchTakesANumericTTLAsSeconds(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	for _, ttl := range []string{`86400`, `8.64e4`, `"86400"`, `"1d"`} {
		earliest := time.Now().Add(24 * time.Hour).Truncate(time.Millisecond)
		wantResponse(t, ask(s, "POST", "/v1/batch", `[{"op":"put","key":"a","value":"1","ttl":`+ttl+`}]`), http.StatusOK, `"status":20`)
		latest := time.Now().Add(24 * time.Hour)
		expires, err := time.Parse(time.RFC3339, header(ask(s, "GET", "/v1/kv/a", ""), "ThunderDB-Expires"))
		if err != nil || expires.Before(earliest) || expires.After(latest) {
			t.Errorf("ttl %s: the key expires at %v (%v), want about %v", ttl, expires, err, latest)
		}
	}
}

// batchReads fills the first four parts of a batch.
const batchReads = 16 + 64 + 256 + 256

// A batch with many reads runs one part at a time.
func TestBatchKeepsItsOrderAcrossParts(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	var ops []string
	for i := range batchReads {
		ops = append(ops, fmt.Sprintf(`{"op":"put","key":"k","value":"%d"}`, i), `{"op":"get","key":"k"}`)
	}
	w := ask(s, "POST", "/v1/batch", "["+strings.Join(ops, ",")+"]")
	var results []struct{ Value string }
	if err := json.Unmarshal(w.Body.Bytes(), &results); err != nil || len(results) != len(ops) {
		t.Fatalf("POST /v1/batch: got %d results, %v; want %d", len(results), err, len(ops))
	}
	for i := range batchReads {
		if got := results[2*i+1].Value; got != fmt.Sprint(i) {
			t.Fatalf("read %d of the batch: got %q, want %d", i, got, i)
		}
	}
}

// A write must not start after the timeout, because the client may have given up.
func TestSlowBatchFinishesItsReadsButStartsNoLateWrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.do = func(ctx context.Context, op *kv.Op) error {
			if op.Verb == kv.Get {
				time.Sleep(10 * time.Millisecond)
			}
			if kv.Late(ctx) {
				return peer.ErrLate
			}
			return nil
		}
		get, put := `{"op":"get","key":"k"},`, `{"op":"put","key":"k","value":"v"}`
		body := "[" + put + "," + strings.Repeat(get, batchReads) + put + "]"
		w := ask(f.serve(t, Config{}), "POST", "/v1/batch", body, "ThunderDB-Timeout: 3s")
		var results []struct{ Status int }
		if err := json.Unmarshal(w.Body.Bytes(), &results); err != nil || len(results) != batchReads+2 {
			t.Fatalf("POST /v1/batch: got %d results, %v; want %d", len(results), err, batchReads+2)
		}
		for i, r := range results {
			want := http.StatusOK
			switch i {
			case 0:
				want = http.StatusCreated
			case len(results) - 1:
				want = http.StatusServiceUnavailable
			}
			if r.Status != want {
				t.Fatalf("operation %d of the batch: got status %d, want %d", i, r.Status, want)
			}
		}
	})
}

func TestClusterExplainAndRingRoutesReportTheNodesState(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	s := f.serve(t, Config{})
	ask(s, "PUT", "/v1/kv/a%2F%FF", "1")
	f.status = node.Status{
		State: health.Degraded, Problems: []health.Problem{
			{Kind: "member_down", State: health.Degraded, Node: "n2", What: "n2 is down", Do: "Start it."},
			{State: health.OK, What: "n3 is joining", Transient: true},
		},
		Cluster: "c1", Ring: 17, Change: &health.Change{To: 18, WaitingFor: []string{"n2"}, Reasons: map[string]string{"n2": "no disk"}, BytesToMove: 9, BytesMoved: 2}, UnderReplicated: 3, Unserved: 1, Hints: 8,
		Members: []node.MemberState{{
			Name: "n1", HTTP: "h:1", Peer: "h:2", Gossip: "h:3", Status: "alive", Weight: 1, Zone: "z",
			Partitions: 4, Keys: 5, Bytes: 6, Version: "v7", Trouble: "no disk", Lacks: "store full", Silent: true,
			Requests: 8, RequestMicros: 9, Repaired: 10, StoreBytes: 11, StoreLimit: 12,
		}},
	}
	const degraded = `{"state":"degraded","problems":[{"kind":"member_down","state":"degraded","node":"n2","what":"n2 is down","do":"Start it."},` +
		`{"state":"ok","what":"n3 is joining","transient":true}],`
	const well = `{"state":"ok","problems":[],`
	const member = `"members":[{"name":"n1","http":"h:1","peer":"h:2","gossip":"h:3","status":"alive","weight":1,` +
		`"zone":"z","partitions":4,"keys":5,"bytes":6,"version":"v7","trouble":"no disk","lacks":"store full","silent":true,` +
		`"requests":8,"request_micros":9,"repaired":10,"store_bytes":11,"store_limit":12}],"executor_state":"none"}` + "\n"
	check := func(path, want string) {
		t.Helper()
		if w := ask(s, "GET", path, ""); w.Code != http.StatusOK || w.Body.String() != want {
			t.Errorf("GET %s: got %d\n%swant 200\n%s", path, w.Code, w.Body, want)
		}
	}
	check("/v1/cluster", degraded+`"name":"c1","ring_version":17,"settled":false,"change":{"to":18,"waiting_for":["n2"],"reasons":{"n2":"no disk"},`+
		`"bytes_to_move":9,"bytes_moved":2},"hints":8,"under_replicated":3,"unserved":1,`+member)
	f.status.Change = nil
	check("/v1/cluster", degraded+`"name":"c1","ring_version":17,"settled":false,"change":null,"hints":8,"under_replicated":3,"unserved":1,`+member)
	f.status.UnderReplicated, f.status.Unserved, f.status.Hints, f.status.Settled = 0, 0, 0, true
	f.status.State, f.status.Problems = health.OK, nil
	f.status.LastRepair = time.Date(2033, 5, 18, 5, 33, 20, 7e6, time.FixedZone("", 7200))
	check("/v1/cluster", well+`"name":"c1","ring_version":17,"settled":true,"change":null,"hints":0,"under_replicated":0,"unserved":0,`+
		`"last_repair":"2033-05-18T03:33:20Z",`+member)
	f.status.Foreign = []string{"c2"}
	check("/v1/cluster", well+`"name":"c1","ring_version":17,"settled":true,"change":null,"hints":0,"under_replicated":0,"unserved":0,`+
		`"last_repair":"2033-05-18T03:33:20Z","foreign":["c2"],`+member)
	check("/v1/explain/a%2F%FF", `{"key_b64":"YS//","partition":3,"owner":"n2","replicas":[`+
		`{"name":"n2","addr":"127.0.0.1:8081","alive":true,"version":"0190000000010000-0000000000000007","written":"2024-06-10T02:35:18.401Z","state":"live"},`+
		`{"name":"n1","addr":"127.0.0.1:8080","alive":false,"state":"unknown"}],"ring_version":17,"executor_state":"none"}`+"\n")

	f.next = f.ring
	var doc client.Ring
	if err := json.Unmarshal(ask(s, "GET", "/v1/ring", "").Body.Bytes(), &doc); err != nil {
		t.Fatal(err)
	}
	if doc.Version != 17 || doc.Partitions != 8 || doc.Replicas != 1 || len(doc.Table) != 8 ||
		doc.Members[0].HTTP != "n1.test:8080" || doc.Members[0].Zone != "z1" || doc.Next == nil || len(doc.Next.Table) != 8 {
		t.Errorf("GET /v1/ring = %+v, want version 17, 8 partitions, 1 replica, n1.test:8080 in z1 and a next ring of 8 partitions", doc)
	}
	for p, members := range doc.Table {
		if fmt.Sprint(members) != fmt.Sprint(f.ring.Replicas(p)) {
			t.Errorf("GET /v1/ring: partition %d is on %v, want %v", p, members, f.ring.Replicas(p))
		}
	}
}

func TestUnreadyNodeAnswers503ButStaysLive(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	s := f.serve(t, Config{})
	for _, path := range []string{"/livez", "/readyz", "/startupz"} {
		if w := ask(s, "GET", path, ""); w.Code != http.StatusOK {
			t.Errorf("GET %s on a ready node: got %d, want 200", path, w.Code)
		}
	}
	f.reaches = fmt.Errorf("%w: it sees 1 of 3 members", node.ErrNotReady)
	for path, want := range map[string]int{"/livez": 200, "/startupz": 200, "/readyz?r=1": 200, "/readyz": 503} {
		if w := ask(s, "GET", path, ""); w.Code != want {
			t.Errorf("GET %s on an isolated node: got %d, want %d", path, w.Code, want)
		}
	}
	f.ready, f.ring = fmt.Errorf("%w: no seed has answered", node.ErrNotReady), nil
	f.list = func(node.ListRequest) error { return f.ready }
	for _, path := range []string{"/readyz", "/startupz", "/v1/cluster", "/v1/ring", "/v1/keys", "/v1/explain/a"} {
		w := ask(s, "GET", path, "")
		if w.Code != http.StatusServiceUnavailable || header(w, "Retry-After") == "" {
			t.Errorf("GET %s on an unready node: got %d %s, want 503 with Retry-After", path, w.Code, w.Body)
		}
	}
	if w := ask(s, "GET", "/readyz", ""); !strings.Contains(w.Body.String(),
		`"title":"node not ready","status":503,"detail":"no seed has answered"`) {
		t.Errorf("GET /readyz: got %s, want \"node not ready\" with the detail \"no seed has answered\"", w.Body)
	}
	if w := ask(s, "GET", "/livez", ""); w.Code != http.StatusOK {
		t.Errorf("GET /livez on an unready node: got %d, want 200", w.Code)
	}
}

func TestRouterMatchesPathsExactlyAndListsAllowedMethods(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	for request, want := range map[string]string{
		"POST /v1/keys":              "405 DELETE, GET, HEAD",
		"GET /v1/bulk":               "405 POST",
		"HEAD /v1/export":            "405 GET",
		"POST /v1/kv/a":              "405 DELETE, GET, HEAD, PATCH, PUT",
		"POST /get/a":                "405 GET, HEAD",
		"GET /":                      "200 ",
		"GET /console/main.js":       "200 ",
		"GET /console/none":          "404 ",
		"GET /v1/kv":                 "404 ",
		"GET /v1/keys/":              "404 ",
		"GET /v1/cluster/leave":      "405 POST",
		"PUT /v1/cluster/forget/a":   "405 POST",
		"POST /v1/cluster/forget/":   "400 ",
		"PUT /v1/cluster/replicas/3": "405 GET, POST",
		"POST /v1/cluster/forget":    "404 ",
		"GET /v1/explain/":           "400 ",
		"HEAD /ping":                 "200 ",
		"GET //v1/keys":              "404 ",
		"GET /v1/../v1/keys":         "404 ",
		"PUT /v1%2Fkv/a":             "404 ",
		"DELETE /get/a":              "405 GET, HEAD",
		"GET /delete/a":              "405 DELETE",
		"GET /v1/keys?prefix=%zz":    "400 ",
		"GET /snapshot?scope=what":   "400 ",
	} {
		method, target, _ := strings.Cut(request, " ")
		w := ask(s, method, target, "")
		if got := fmt.Sprint(w.Code, " ", header(w, "Allow")); got != want {
			t.Errorf("%s: got status and Allow %q, want %q", request, got, want)
		}
	}
}
