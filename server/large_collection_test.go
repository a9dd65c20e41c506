package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

func httpClient(t *testing.T, addr string) *client.Client {
	t.Helper()
	db, err := client.New(addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(db.Close)
	return db
}

func wantHTTP(t *testing.T, s *Server, method, path, body string, status int, contains string) {
	t.Helper()
	req, _ := http.NewRequestWithContext(t.Context(), method, "http://"+s.HTTPAddr()+path, strings.NewReader(body))
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if got, _ := io.ReadAll(resp.Body); resp.StatusCode != status || !strings.Contains(string(got), contains) {
		t.Errorf("%s %s: got %d %.200s, want %d with %.80s", method, path, resp.StatusCode, got, status, contains)
	}
}

func jsonList(prefix string, n int) string {
	doc, _ := json.Marshal(numbered(prefix, n))
	return string(doc)
}

func TestSnapshotFailsOnALargeCollection(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Limits: Limits{Value: 128 << 10}})
	wantHTTP(t, s, "PUT", "/v1/kv/huge?type=set", jsonList("item", 20_000), 201, "")
	wantHTTP(t, s, "GET", "/snapshot", "", 406, `"key":"huge"`)
	wantHTTP(t, s, "GET", "/snapshot?scope=cluster", "", 406, "/v1/export")
}

func TestLargeCollectionsOverHTTP(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Limits: Limits{Value: 128 << 10}})
	medium, huge := jsonList("item", 5000), jsonList("item", 20_000)
	wantHTTP(t, s, "PUT", "/v1/kv/medium?type=list&ttl=1h", medium, 201, "")
	for _, path := range []string{"/v1/kv/medium", "/get/medium"} {
		wantHTTP(t, s, "GET", path, "", 200, medium)
	}
	wantHTTP(t, s, "PUT", "/v1/kv/huge?type=set", huge, 201, "")
	wantHTTP(t, s, "PUT", "/v1/kv/huge?type=set", huge[:len(huge)-1]+`,"item7"]`, 400, "occurs twice")
	wantHTTP(t, s, "PUT", "/v1/kv/huge?type=set", huge[:len(huge)-1], 400, "JSON")
	wantHTTP(t, s, "PUT", "/v1/kv/huge?type=list", `["`+strings.Repeat("x", 129<<10)+`"]`, 413, "element")
	if got := mustCommand(t, s, "SCARD", "huge"); got != "20000" {
		t.Errorf("rejected writes left %s members", got)
	}
	wantHTTP(t, s, "POST", "/v1/command", `["SISMEMBER","huge","item7"]`, 200, "1")
	wantHTTP(t, s, "POST", "/v1/command", `["TYPE","huge"]`, 200, "set")
	wantHTTP(t, s, "HEAD", "/v1/kv/medium", "", 200, "")
	wantHTTP(t, s, "GET", "/v1/kv/huge", "", 413, "/v1/command")
	wantHTTP(t, s, "POST", "/v1/txn", `{"then":[{"op":"get","key":"medium"}]}`, 200, "item4999")
	wantHTTP(t, s, "POST", "/v1/txn", `{"then":[{"op":"get","key":"huge"}]}`, 413, "/v1/command")
	for name, db := range map[string]store{"embedded": s.Client(), "http": httpClient(t, s.HTTPAddr())} {
		if item, err := db.Get(t.Context(), "medium"); err != nil || string(item.Value) != medium || item.Type != "list" || item.Expires.IsZero() {
			t.Errorf("%s: got %.80v, %v", name, item, err)
		}
		if _, err := db.Get(t.Context(), "huge"); !errors.Is(err, client.ErrTooLarge) {
			t.Errorf("%s: got %v, want too large", name, err)
		}
		for info, err := range db.Keys(t.Context(), "") {
			if err != nil || info.Size < 40_000 {
				t.Errorf("%s: listed %+v, %v", name, info, err)
			}
		}
		mustCommand(t, s, "COPY", "medium", "copy")
		results, err := db.Batch(t.Context(), []client.BatchOp{client.GetOp("huge"), client.GetOp("copy"), client.DeleteOp("copy"), client.GetOp("copy")})
		if err != nil || results[0].Status != 413 || results[1].Value == nil || *results[1].Value != medium || results[3].Status != 404 {
			t.Errorf("%s: batch: %.80v, %v", name, results, err)
		}
	}
}

func partLine(key, elements string, part int, more bool) string {
	return fmt.Sprintf(`{"key":%q,"type":"list","elements":%s,"part":%d,"more":%t}`+"\n", key, elements, part, more)
}

// oneLineProxy makes the client send each line of an import in its own request.
func oneLineProxy(t *testing.T, s *Server) string {
	t.Helper()
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.HTTPAddr()})
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Via", "1.1 proxy")
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(strings.NewReader(string(body)))
		if strings.Count(string(body), "\n") > 2 {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(srv.Close)
	return srv.URL
}

func TestImportOfParts(t *testing.T) {
	t.Parallel()
	const plain = `{"key":"k","value":"plain"}` + "\n"
	first, second, third := partLine("k", `["a"]`, 1, true), partLine("k", `["b"]`, 2, true), partLine("k", `["c"]`, 3, false)
	stream := func(part int, item string) string {
		return fmt.Sprintf(`{"key":"k","type":"stream","elements":[%s],"part":%d,"more":%t}`+"\n", item, part, part == 1)
	}
	s := run(t, Config{})
	for name, addr := range map[string]string{"direct": s.HTTPAddr(), "proxied": oneLineProxy(t, s)} {
		db := httpClient(t, addr)
		for _, c := range []struct {
			input, want, problem string
			create               bool
		}{
			{input: first + second + third, want: `["a","b","c"]`},
			{input: plain + first + second + third, want: `["a","b","c"]`},
			{input: first + second + third + plain, want: "plain"},
			{input: first + second + third, want: "old", create: true},
			{input: first + second, want: "old", problem: "truncated"},
			{input: first + partLine("other", `["x"]`, 1, false), want: "old", problem: "truncated"},
			{input: first + third, want: "old", problem: "part"},
			{input: second + third, want: "old", problem: "part"},
			{input: first + partLine("k", `[[]]`, 2, true) + third, want: "old", problem: "element 0"},
			{input: stream(1, `{"kind":"stream","last_id":"1-0","max_deleted_id":"0-0","entries_added":1}`) +
				stream(2, `{"kind":"entry","id":"2-0","fields":["f","v"]}`), want: "old", problem: "above the last ID"},
		} {
			mustCommand(t, s, "SET", "k", "old")
			var opts []client.Option
			if c.create {
				opts = append(opts, client.IfNoneMatch("*"))
			}
			problems := ""
			totals, err := db.Import(t.Context(), client.NDJSON, strings.NewReader(c.input), func(l client.BulkLine) { problems += l.Error }, opts...)
			if err != nil || (c.problem == "") != (totals.Failed == 0) || !strings.Contains(problems, c.problem) ||
				totals.Read != totals.Stored+totals.Failed+totals.Existing || c.create && totals.Existing != 1 {
				t.Errorf("%s: %s: got %+v, %q, %v", name, c.input, totals, problems, err)
			}
			if item, err := db.Get(t.Context(), "k"); err != nil || string(item.Value) != c.want {
				t.Errorf("%s: %s: got %v, %v, want %s", name, c.input, item, err, c.want)
			}
		}
	}
}

func TestImportDryRunChecksPartsAndStoresNothing(t *testing.T) {
	t.Parallel()
	input := `{"key":"plain","value":"v"}` + "\n" + partLine("k", `["a"]`, 1, true) + partLine("k", `["b"]`, 2, false) +
		partLine("wide", `["a"]`, 1, true) + partLine("wide", `["`+strings.Repeat("x", 1<<20+1)+`"]`, 2, false) + partLine("cut", `["a"]`, 1, true)
	s := run(t, Config{Limits: Limits{Value: 1 << 20}})
	for name, addr := range map[string]string{"direct": s.HTTPAddr(), "proxied": oneLineProxy(t, s)} {
		problems := ""
		totals, err := httpClient(t, addr).Import(t.Context(), client.NDJSON, strings.NewReader(input),
			func(l client.BulkLine) { problems += l.Error }, client.ImportDryRun())
		if err != nil || totals != (client.BulkLine{Read: 4, Stored: 2, Failed: 2, Done: true}) ||
			!strings.Contains(problems, "above the limit") || !strings.Contains(problems, "truncated") {
			t.Errorf("%s: got %+v, %q, %v", name, totals, problems, err)
		}
	}
	for record, err := range httpClient(t, s.HTTPAddr()).Export(t.Context(), "") {
		t.Errorf("stored %q, %v", record.RawKey(), err)
	}
}

func TestSeedWithLargeCollection(t *testing.T) {
	t.Parallel()
	s := run(t, Config{})
	whole := partLine("k", jsonList("a", 5000), 1, true) + partLine("k", jsonList("b", 5000), 2, false)
	result, err := s.LoadOnce(t.Context(), seedOf(client.NDJSON, whole+partLine("cut", `["a"]`, 1, true)))
	if err == nil || !strings.Contains(err.Error(), "line 3: the list is truncated") || result != (SeedResult{Read: 2, Failed: 1}) {
		t.Errorf("a truncated seed: %+v, %v", result, err)
	}
	result, err = s.LoadOnce(t.Context(), seedOf(client.NDJSON, whole))
	if got := mustCommand(t, s, "LLEN", "k"); err != nil || result.Stored != 1 || got != "10000" {
		t.Errorf("got %+v, %v and %s items", result, err, got)
	}
}
