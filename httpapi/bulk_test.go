package httpapi

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/records"
)

func TestImportStoresGoodLinesAndReportsFailedOnes(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.load = func(rec *node.Record) error {
		if string(rec.Key) == "full" {
			return kv.ErrFull
		}
		return nil
	}
	s := f.serve(t, Config{})
	w := ask(s, "POST", "/v1/bulk", "a 1\n\nbad\nfull 2\nb 3 4\n", "Content-Type: text/plain; charset=utf-8")
	want := `{"line":3,"error":"no space or tab between key and value"}
{"line":4,"error":"store full"}
{"read":4,"stored":2,"failed":2,"done":true}
`
	if w.Code != http.StatusOK || w.Body.String() != want || header(w, "Content-Type") != "application/x-ndjson" {
		t.Errorf("import: got %d %s, want 200 with the NDJSON %s", w.Code, w.Body, want)
	}
	if v := f.Entries["b"].Value; string(v) != "3 4" {
		t.Errorf("after the import b = %q, want \"3 4\"", v)
	}
	metrics := ask(s, "GET", "/metrics", "").Body.String()
	for _, line := range []string{
		`thunderdb_bulk_records_total{result="stored"} 2`, `thunderdb_bulk_records_total{result="failed"} 2`,
	} {
		if !strings.Contains(metrics, line) {
			t.Errorf("GET /metrics lacks the line %s", line)
		}
	}
}

func TestImportIsRefusedForUnsupportedMediaOrAnUnreadyNode(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	s := f.serve(t, Config{})
	for _, headers := range [][]string{
		{}, {"Content-Type: application/x-www-form-urlencoded"}, {"Content-Type: text/csv", "Content-Encoding: gzip"},
	} {
		if w := ask(s, "POST", "/v1/bulk", "a 1\n", headers...); w.Code != http.StatusUnsupportedMediaType {
			t.Errorf("import with headers %q: got %d %s, want 415", headers, w.Code, w.Body)
		}
	}
	f.ready = fmt.Errorf("%w: alone", node.ErrNotReady)
	w := ask(s, "POST", "/v1/bulk", "a 1\n", "Content-Type: text/plain")
	if w.Code != http.StatusServiceUnavailable || strings.Contains(w.Body.String(), "applied") {
		t.Errorf("import on an unready node: got %d %s, want 503 without \"applied\"", w.Code, w.Body)
	}
}

// bulkStream is an import over a real connection whose body the test sends piece by piece.
type bulkStream struct {
	t    *testing.T
	body io.WriteCloser
	resp chan *http.Response
	in   *bufio.Scanner // reads the response once it has arrived
}

// openBulk starts an import in the text format.
func openBulk(t *testing.T, addr string) *bulkStream {
	pr, pw := io.Pipe()
	b := &bulkStream{t: t, body: pw, resp: make(chan *http.Response, 1)}
	r, err := http.NewRequest(http.MethodPost, "http://"+addr+"/v1/bulk", pr)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "text/plain")
	transport := &http.Transport{}
	t.Cleanup(transport.CloseIdleConnections)
	go func() {
		resp, err := transport.RoundTrip(r)
		if err != nil {
			t.Error(err)
		}
		b.resp <- resp
	}()
	return b
}

func (b *bulkStream) send(text string) {
	b.t.Helper()
	if _, err := io.WriteString(b.body, text); err != nil {
		b.t.Fatal(err)
	}
}

// next returns the next line of the answer, or false at its end.
func (b *bulkStream) next() (line client.BulkLine, more bool) {
	b.t.Helper()
	if b.in == nil {
		resp := <-b.resp
		if resp == nil {
			b.t.FailNow()
		}
		b.t.Cleanup(func() { _ = resp.Body.Close() })
		b.in = bufio.NewScanner(resp.Body)
	}
	if !b.in.Scan() {
		return line, false
	}
	if err := json.Unmarshal(b.in.Bytes(), &line); err != nil {
		b.t.Fatalf("decode the response line %s: %v", b.in.Text(), err)
	}
	return line, true
}

func TestImportReportsErrorsAndProgressWhileItRuns(t *testing.T) {
	t.Parallel()
	b := openBulk(t, start(t, newFake(t).serve(t, Config{})))
	b.send("a 1\nbad\n")
	if line, _ := b.next(); line.Line != 2 || line.Error == "" {
		t.Errorf("first response line = %+v, want an error for line 2", line)
	}
	if line, _ := b.next(); line != (client.BulkLine{Read: 2, Stored: 1, Failed: 1}) {
		t.Errorf("second response line = %+v, want 2 read, 1 stored and 1 failed", line)
	}
	b.send("b 2\n")
	_ = b.body.Close()
	for {
		line, more := b.next()
		if !more {
			t.Fatal("the import's response ended without totals")
		}
		if line.Done {
			if line != (client.BulkLine{Read: 3, Stored: 2, Failed: 1, Done: true}) {
				t.Errorf("import totals = %+v, want 3 read, 2 stored and 1 failed", line)
			}
			break
		}
	}
}

func TestImportSaysWhichFailedRecordsMayHaveBeenStored(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.load = func(rec *node.Record) error {
		return map[string]error{"refused": kv.ErrFull, "unknown": peer.ErrUnavailable, "unsent": peer.NotSent(peer.ErrUnavailable)}[string(rec.Key)]
	}
	w := ask(f.serve(t, Config{}), "POST", "/v1/bulk", "refused 1\nunknown 2\nunsent 3\n4\n", "Content-Type: text/plain")
	const unknown = "it may or may not have been stored"
	for line := range strings.Lines(w.Body.String()) {
		if strings.Contains(line, `"error"`) && strings.Contains(line, unknown) != strings.Contains(line, `"line":2,`) {
			t.Errorf("import reported %s, want %q for line 2 and no other", line, unknown)
		}
	}
	if got := w.Body.String(); strings.Count(got, `"error"`) != 4 || !strings.Contains(got, `"failed":4,"done":true`) {
		t.Errorf("import: got %s, want 4 errors and totals with 4 failed", got)
	}
}

func TestImportFailsIfItsBodyStalls(t *testing.T) {
	t.Parallel()
	b := openBulk(t, start(t, newFake(t).serve(t, Config{Timeouts: Timeouts{Stream: 50 * time.Millisecond}})))
	b.send("a 1\nb")
	var last client.BulkLine
	for line, more := b.next(); more; line, more = b.next() {
		last = line
	}
	if last.Done || !strings.Contains(last.Error, "the request body stalled for 50ms") {
		t.Errorf("last response line = %+v, want no totals and an error that the body stalled for 50ms", last)
	}
	_ = b.body.Close()
}

// The response must be complete, and the rest of the body must not be parsed as another request.
func TestAbortedImportRespondsAndClosesItsConnection(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		framing, sent string
		fails         bool
		after         time.Duration
		want          string
	}{
		"stalled":          {"Content-Length: 100", "a 1\nb", false, time.Minute, "stalled for 1m0s"},
		"stalled, large":   {"Content-Length: 1000000000", "a 1\nb", false, time.Minute, "stalled for 1m0s"},
		"stalled in chunk": {"Transfer-Encoding: chunked", "99\r\na 1\nb", false, time.Minute, "stalled for 1m0s"},
		"load failed":      {"Content-Length: 100", "a 1\nGET /v1/kv/k HTTP/1.1\r\nHost: n\r\n\r\n", true, 0, "node not ready"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			newServer := func(t *testing.T) *Server {
				s := newFake(t).serve(t, Config{})
				if test.fails {
					s.node = failingNode{s.node}
				}
				return s
			}
			inBubble(t, newServer, func(t *testing.T, dial func(all ...string) net.Conn) {
				c := dial()
				begin := time.Now()
				resp, body := exchangeRaw(t, c, bufio.NewReader(c),
					"POST /v1/bulk HTTP/1.1\r\nHost: n\r\nContent-Type: text/plain\r\n"+test.framing+"\r\n\r\n"+test.sent)
				if resp.StatusCode != http.StatusOK || !strings.Contains(body, "import aborted") || !strings.Contains(body, test.want) {
					t.Errorf("import: got %d %s, want 200 with \"import aborted\" and %q", resp.StatusCode, body, test.want)
				}
				more, err := io.ReadAll(c)
				if took := time.Since(begin) - test.after; len(more) > 0 || err != nil || took > time.Second {
					t.Errorf("read after the response: got %q, %v after %v; want a clean close within 1s", more, err, took)
				}
			})
		})
	}
}

func TestTruncatedImportDropsThePartialLineAndSendsNoTotals(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	c := dial(t, start(t, f.serve(t, Config{})))
	if _, err := io.WriteString(c, "POST /v1/bulk HTTP/1.1\r\nHost: n\r\nContent-Type: text/plain\r\n"+
		"Content-Length: 100\r\n\r\na 1\nb 2"); err != nil {
		t.Fatal(err)
	}
	if err := c.(interface{ CloseWrite() error }).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	answer, _ := io.ReadAll(c)
	if strings.Contains(string(answer), "done") || strings.Contains(string(answer), `"stored":2`) {
		t.Errorf("truncated import: got %s, want neither totals nor 2 stored records", answer)
	}
	if _, stored := f.Entries["b"]; stored {
		t.Error("half a line was stored")
	}
}

func TestImportDisconnectsAFullDuplexClientThatNeverReadsItsErrors(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{Timeouts: Timeouts{Stream: 100 * time.Millisecond}})
	c := dial(t, start(t, s))
	if _, err := io.WriteString(c, "POST /v1/bulk HTTP/1.1\r\nHost: n\r\nContent-Type: text/plain\r\n"+
		"ThunderDB-Full-Duplex: true\r\nContent-Length: 100000000000\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	_, err := io.Copy(c, repeat(strings.Repeat("x\n", 1<<10)))
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("sending bad lines without reading: got %v, want the server to close the connection", err)
	}
}

func TestImportReportsAnErrorAndNoTotalsIfTheLoadFails(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	s := f.serve(t, Config{})
	s.node = failingNode{s.node}
	w := ask(s, "POST", "/v1/bulk", "a 1\nb 2\n", "Content-Type: text/plain")
	if got := w.Body.String(); strings.Contains(got, "done") || !strings.Contains(got, `"line":1`) ||
		!strings.Contains(got, "node not ready") {
		t.Errorf("import: got %s, want \"node not ready\" for line 1 and no totals", got)
	}
}

// failingNode is a node whose loads reject every record.
type failingNode struct{ Node }

func (n failingNode) Load(ctx context.Context, report func(node.Failure)) Load {
	return failingLoad{n.Node.Load(ctx, report)}
}

type failingLoad struct{ Load }

func (failingLoad) Add(node.Record) error { return node.ErrNotReady }

func TestExportAndImportPreserveValuesTypesAndExpiry(t *testing.T) {
	t.Parallel()
	from, to := newFake(t), newFake(t)
	a, b := from.serve(t, Config{}), to.serve(t, Config{})
	put := func(path, value string, headers ...string) {
		if w := ask(a, "PUT", "/v1/kv/"+path, value, headers...); w.Code != http.StatusCreated {
			t.Fatalf("PUT %s: got %d %s, want 201", path, w.Code, w.Body)
		}
	}
	put("p/text", "\"quoted\"\n\ttext \u2028 <&> 😀\x00\x1f\x7f", "Content-Type: text/plain")
	put("p/json", `{"a":1}`, "Content-Type: application/json")
	put("p/%FF%00", "\xff\xfe", "Content-Type: a/b; c=\"d\\\\\"")
	put("p/ttl", "", "ThunderDB-TTL: 1h", "Content-Type: x/y")
	put("p/untyped", "text") // It is imported with the content type that GET reports.
	put("q/other", "not exported")
	from.fill("p/", 2500) // more than a page
	ask(a, "DELETE", "/v1/kv/p/7", "")

	exported := ask(a, "GET", "/v1/export?prefix=p/", "")
	if exported.Code != http.StatusOK || header(exported, "Content-Type") != "application/x-ndjson" {
		t.Fatalf("export: got %d %s, want 200 as application/x-ndjson", exported.Code, exported.Body)
	}
	w := ask(b, "POST", "/v1/bulk", exported.Body.String(), "Content-Type: application/x-ndjson")
	if want := `{"read":2504,"stored":2504,"failed":0,"done":true}` + "\n"; !strings.HasSuffix(w.Body.String(), want) { // Progress may come first on a slow machine.
		t.Fatalf("import: got %s, want it to end with %s", w.Body, want)
	}
	for _, e := range from.Live() {
		got, found := to.Entries[string(e.Key)]
		if strings.HasPrefix(string(e.Key), "q/") {
			if found {
				t.Errorf("%q was exported, want only keys with the prefix p/", e.Key)
			}
			continue
		}
		if e.ContentType == "" {
			e.ContentType = service.BinaryType
		}
		if string(got.Value) != string(e.Value) || got.ContentType != e.ContentType || got.Expires != e.Expires {
			t.Errorf("%q is %+v, want %+v", e.Key, got, e)
		}
	}
	if len(to.Entries) != 2504 {
		t.Errorf("the import stored %d entries, want 2504", len(to.Entries))
	}
}

// The export is refused if the node no longer has all changes since the given time.
func TestIncrementalExportReportsItsStartAndRefusesABadSince(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	var since int64
	f.list = func(req node.ListRequest) error {
		since = req.Since
		if since < 1_000_000_000_000 {
			return node.ErrSince
		}
		return nil
	}
	now := time.Date(2026, 3, 4, 5, 6, 7, 89e6, time.UTC)
	s := f.serve(t, Config{Now: func() time.Time { return now }})
	began := header(ask(s, "GET", "/v1/export?since=2026-03-04T05:00:00Z", ""), "ThunderDB-Began")
	if want := now.Add(-16*time.Minute - 7089*time.Millisecond).UnixMilli(); since != want || began != "2026-03-04T05:06:07.089Z" {
		t.Errorf("export listed changes since %d, want %d; ThunderDB-Began = %q, want 2026-03-04T05:06:07.089Z", since, want, began)
	}
	for target, status := range map[string]int{"1999-03-04T05:00:00Z": http.StatusGone, "yesterday": http.StatusBadRequest} {
		if w := ask(s, "GET", "/v1/export?since="+target, ""); w.Code != status {
			t.Errorf("export since %s: got %d %s, want %d", target, w.Code, w.Body, status)
		}
	}
	exported, exportErr := records.Append(nil, &node.Listed{Entry: kv.Entry{Key: []byte("k"), Deleted: true}}, true)
	if exportErr != nil {
		t.Fatal(exportErr)
	}
	if line := string(exported); line != `{"key":"k","deleted":true}`+"\n" {
		t.Errorf("records.Append of a tombstone = %q, want a line with only the key k and deleted: true", line)
	}
}

func TestImportWithIfNoneMatchKeepsExistingKeys(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	s := f.serve(t, Config{})
	ask(s, "PUT", "/v1/kv/a", "old")
	w := ask(s, "POST", "/v1/bulk", "a new\nb new\n", "Content-Type: text/plain", "If-None-Match: *")
	if want := `{"read":2,"stored":1,"failed":0,"existing":1,"done":true}` + "\n"; w.Body.String() != want {
		t.Errorf("import: got %d %s, want %s", w.Code, w.Body, want)
	}
	if a, b := f.Entries["a"].Value, f.Entries["b"].Value; string(a) != "old" || string(b) != "new" {
		t.Errorf("after the import a = %q and b = %q, want old and new", a, b)
	}
}

// An export that fails midway aborts the connection. One that fails at the start gets an error status.
func TestFailedExportNeverLooksComplete(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	s := f.serve(t, Config{})
	f.fill("", 2500)
	addr := start(t, s)
	for _, path := range []string{"/v1/export", "/snapshot?scope=cluster"} {
		f.change(func() {
			f.list = func(req node.ListRequest) error {
				if req.Cursor != "" {
					return errUnavailableForTest
				}
				return nil
			}
		})
		c := dial(t, addr)
		if _, err := fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: n\r\n\r\n", path); err != nil {
			t.Fatal(err)
		}
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			t.Fatal(err)
		}
		if body, err := io.ReadAll(resp.Body); !errors.Is(err, io.ErrUnexpectedEOF) || len(body) == 0 {
			t.Errorf("GET %s: got %d bytes, %v; want a partial body and an unexpected EOF", path, len(body), err)
		}
		old := dial(t, addr)
		if _, err := fmt.Fprintf(old, "GET %s HTTP/1.0\r\n\r\n", path); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadAll(old); err == nil {
			t.Errorf("GET %s over HTTP/1.0 ended cleanly, want a read error", path)
		}
		f.change(func() { f.list = func(node.ListRequest) error { return errUnavailableForTest } })
		if w := ask(s, "GET", path, ""); w.Code != http.StatusServiceUnavailable {
			t.Errorf("GET %s when the first page fails: got %d %s, want 503", path, w.Code, w.Body)
		}
	}
}

func TestImportStopsAtTheClientsTimeout(t *testing.T) {
	t.Parallel()
	for header, want := range map[string]int{"ThunderDB-Timeout: 150ms": 2, "Accept: */*": 5} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(t)
			f.load = func(*node.Record) error {
				time.Sleep(100 * time.Millisecond)
				return nil
			}
			w := ask(f.serve(t, Config{}), "POST", "/v1/bulk", "a 1\nb 2\nc 3\nd 4\ne 5\n", "Content-Type: text/plain", header)
			if done := strings.Contains(w.Body.String(), `"done":true`); len(f.Entries) != want || done != (want == 5) {
				t.Errorf("import with %s stored %d records and returned %s; want %d records, and totals only after all 5",
					header, len(f.Entries), w.Body, want)
			}
		})
	}
}

// repeat is an endless reader of text.
type repeat string

func (r repeat) Read(p []byte) (int, error) {
	n := 0
	for n+len(r) <= len(p) {
		n += copy(p[n:], r)
	}
	if n == 0 {
		n = copy(p, r)
	}
	return n, nil
}
