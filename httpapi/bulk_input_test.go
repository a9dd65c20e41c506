package httpapi

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// sendAndHangUp sends a request, closes the sending half of the connection and returns the response. A server
// refuses such a request as abandoned if it starts it a second late. The request is then sent again.
func sendAndHangUp(t *testing.T, addr, request string) string {
	t.Helper()
	for {
		began := time.Now()
		c := dial(t, addr).(*net.TCPConn)
		io.WriteString(c, request)
		c.CloseWrite()
		response, _ := io.ReadAll(c)
		c.Close()
		abandoned := time.Since(began) > time.Second/2 && strings.Contains(string(response), "the deadline passed before the write started")
		if !abandoned {
			return string(response)
		}
	}
}

func TestBulkCutAtAnyByteIsNotDone(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	addr := start(t, f.serve(t, Config{}))
	for contentType, body := range map[string]string{
		"text/plain": "k 12\n", "text/csv": "7,12\n", "application/x-ndjson": `{"key":"k","value":"12"}` + "\n",
	} {
		for framing, sent := range map[string]string{
			fmt.Sprint("Content-Length: ", len(body)): body,
			"Transfer-Encoding: chunked":              fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(body), body),
		} {
			for _, query := range []string{"", "?half_duplex=true"} {
				for end := range len(sent) {
					request := fmt.Sprintf("POST /v1/bulk%s HTTP/1.1\r\nHost: localhost\r\nContent-Type: %s\r\n%s\r\n\r\n%s", query, contentType, framing, sent[:end])
					response := sendAndHangUp(t, addr, request)
					if strings.Contains(response, `"done"`) || !strings.Contains(response, "import aborted") {
						t.Errorf("import of %s%s, %s, cut after %q: got %s, want it aborted and not done",
							contentType, query, framing, sent[:end], response)
					}
				}
			}
		}
	}
	for _, e := range f.Live() {
		if string(e.Value) != "12" {
			t.Errorf("a partial record was stored: %q = %q", e.Key, e.Value)
		}
	}
}

func TestBulkRefusesOtherKindsOfFiles(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ contentType, body, kind string }{
		{"text/plain", "host: db1\nport: 5432\n", "YAML"},
		{"text/plain", "# settings\nMOTD=good morning\n", ".env"},
		{"text/plain", "*2\r\n$3\r\nDEL\r\n$1\r\na\r\n", "redis-cli --pipe"},
		{"text/plain", "1,Ada Lovelace\n2,Alan Kay\n", "CSV"},
		{"text/plain", `{"key": "a", "value": "1"}`, "JSON"},
		{"text/plain", "email\tname\nada@example.org\tAda\n", "a table with tabs"},
		{"text/plain", "\x1f\x8b\x08\x00\nstored block\n", "gzip"},
		{"text/csv", "\x1f\x8b\x08\x00\nstored,block\n", "gzip"},
	} {
		f := newFake(t)
		w := ask(f.serve(t, Config{}), "POST", "/v1/bulk", test.body, "Content-Type: "+test.contentType)
		// A slow machine may have sent progress, and with it the status.
		refused := w.Code == http.StatusUnsupportedMediaType || strings.Contains(w.Body.String(), "import aborted")
		if !refused || !strings.Contains(w.Body.String(), test.kind) || len(f.Live()) > 0 {
			t.Errorf("import of %q: got %d %s and %d keys, want a refusal with %q and no keys",
				test.body, w.Code, w.Body, len(f.Live()), test.kind)
		}
	}
	s := newFake(t).serve(t, Config{})
	ask(s, "POST", "/v1/bulk?verbatim=true", "host: db1\n", "Content-Type: text/plain")
	if got := ask(s, "GET", "/v1/kv/host:", "").Body.String(); got != "db1" {
		t.Errorf("GET after a verbatim import: got %q, want db1", got)
	}
}

func TestBulkRefusesInputThatMayBeMisread(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ contentType, body, cause string }{
		{"text/csv", "name,price\napple,3\n", "may be a header"},
		{"text/csv", "key,value,ttl\na,1,\nb,2,60\n", "neither the key nor the value"},
		{"text/csv", "a|Leeds, UK\n", "several delimiters"},
		{"text/plain", "1\ta\n2\tb\t3\n", "second tab"},
	} {
		f := newFake(t)
		w := ask(f.serve(t, Config{}), "POST", "/v1/bulk", test.body, "Content-Type: "+test.contentType)
		// A slow machine may have sent progress, and with it the status.
		refused := w.Code == http.StatusBadRequest || strings.Contains(w.Body.String(), "import aborted")
		if !refused || !strings.Contains(w.Body.String(), test.cause) || len(f.Live()) > 0 {
			t.Errorf("import of %q: got %d %s and %d keys, want a refusal with %q and no keys",
				test.body, w.Code, w.Body, len(f.Live()), test.cause)
		}
	}
}

func TestImportStoppedByALateDoubtHasExactTotals(t *testing.T) {
	t.Parallel()
	const rows = 2000
	table := "key,value\n" + strings.Repeat("a,"+strings.Repeat("1", 100)+"\n", rows) + "value,key\n" + strings.Repeat("2,b\n", 100*rows)
	f := newFake(t)
	totals, err := importInto(t, f, client.Options{}, client.CSV, table)
	if err == nil || !strings.Contains(err.Error(), "line 2002") || totals.Stored != rows || totals.Done || len(f.Live()) != 1 {
		t.Errorf("got %+v and %v, want %d stored records and the line of the second header", totals, err, rows)
	}
	f = newFake(t)
	reply := ask(f.serve(t, Config{}), "POST", "/v1/bulk", table, "Content-Type: text/csv").Body.String()
	if !strings.Contains(reply, "line 2002") || !strings.Contains(reply, `"stored":2000`) || strings.Contains(reply, `"done"`) || len(f.Live()) != 1 {
		t.Errorf("/v1/bulk: got %s, want %d stored records and the line of the second header", reply, rows)
	}
}

// importInto sends input to a fake node with the Go client.
func importInto(t *testing.T, f *fake, options client.Options, format client.Format, input string, opts ...client.Option) (client.BulkLine, error) {
	t.Helper()
	c, err := options.New(start(t, f.serve(t, Config{})))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	return c.Import(t.Context(), format, strings.NewReader(input), nil, opts...)
}

func TestExportOfAllDatabasesIsNotMergedIntoOne(t *testing.T) {
	t.Parallel()
	const zero, five = `{"key":"a","value":"0"}` + "\n", `{"key":"a","db":5,"value":"5"}` + "\n"
	for _, input := range []string{zero + five, five + zero} {
		f := newFake(t)
		_, err := importInto(t, f, client.Options{DB: 5}, client.NDJSON, input)
		if !errors.Is(err, client.ErrBadRequest) || !strings.Contains(err.Error(), "merged with database 0") || len(f.Live()) > 0 {
			t.Errorf("%q: got %v and the keys %q", input, err, storedPairs(f))
		}
	}
}

func TestImportStopsAtARecordOfAnotherDatabase(t *testing.T) {
	t.Parallel()
	const plain, other = `{"key":"a","value":"1"}` + "\n", `{"key":"b","db":3,"value":"2"}` + "\n"
	for input, keys := range map[string]int{plain + other: 0, strings.Repeat(plain, 10_000) + other: 1} {
		for _, query := range []string{"?db=0", "?db=5"} {
			f := newFake(t)
			reply := ask(f.serve(t, Config{}), "POST", "/v1/bulk"+query, input, "Content-Type: application/x-ndjson").Body.String()
			if !strings.Contains(reply, "belongs to database 3") || strings.Contains(reply, `"done"`) || len(f.Live()) != keys {
				t.Errorf("%s: got %s and the keys %q, want a refusal and %d keys", query, reply, storedPairs(f), keys)
			}
		}
		f := newFake(t)
		_, err := importInto(t, f, client.Options{DB: 5}, client.NDJSON, input)
		if !errors.Is(err, client.ErrBadRequest) || len(f.Live()) != keys {
			t.Errorf("client: got %v and the keys %q, want a refusal and %d keys", err, storedPairs(f), keys)
		}
	}
}

func TestBulkStoresOtherValuesAsJSON(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	for _, value := range []string{`{"name": "db1"}`, `[1,"}"]`, "12345678901234567890.50", "false"} {
		ask(s, "POST", "/v1/bulk", `{"value":`+value+` ,"key":"k"}`, "Content-Type: application/x-ndjson")
		if w := ask(s, "GET", "/v1/kv/k", ""); w.Body.String() != value || header(w, "Content-Type") != "application/json" {
			t.Errorf("%s is stored as %s of type %s", value, w.Body, header(w, "Content-Type"))
		}
	}
}
