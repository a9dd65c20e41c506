package httpapi

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const badLines = 5000 // Their errors exceed maxQueued several times.

func badImport(path, headers string) string {
	body := strings.Repeat("a-line-without-a-value\n", badLines) + "good 1\n"
	return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: n\r\nContent-Type: text/plain\r\n%sContent-Length: %d\r\n\r\n%s", path, headers, len(body), body)
}

// omittedErrors reads the response to badImport, checks that it accounts for every record, and returns the number of
// errors that it does not list.
func omittedErrors(t *testing.T, from io.Reader) int {
	t.Helper()
	resp, err := http.ReadResponse(bufio.NewReader(from), nil)
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(resp.Body)
	omitted := badLines - strings.Count(string(body), `"line":`)
	want := fmt.Sprintf(`{"read":%d,"stored":1,"failed":%d,"done":true}`+"\n", badLines+1, badLines)
	if omitted > 0 {
		want = fmt.Sprintf(`{"error":"%d more failed records are not listed; use thunderdb import to see them all"}`+"\n", omitted) + want
	}
	if err != nil || !strings.HasSuffix(string(body), want) {
		t.Errorf("the response ends with %q, %v; want %q", body[max(0, len(body)-200):], err, want)
	}
	return omitted
}

func TestImportReadsOnIfItsClientReadsOnlyAfterSending(t *testing.T) {
	t.Parallel()
	for _, path := range []string{bulkPath, bulkCheckPath} {
		for _, pause := range []time.Duration{0, 40 * time.Second} { // The longer upload outlasts the stream timeout.
			inBubble(t, servingNewFake(Config{}), func(t *testing.T, dial func(...string) net.Conn) {
				c := dial()
				defer c.Close()
				request := badImport(path, "")
				late := len(request) - 10
				for _, piece := range []string{request[:late], request[late : late+5], request[late+5:]} {
					c.SetWriteDeadline(time.Now().Add(readPatience + time.Second))
					if _, err := io.WriteString(c, piece); err != nil {
						t.Fatalf("send to %s: %v", path, err)
					}
					time.Sleep(pause)
				}
				if omittedErrors(t, c) == 0 && pause > 0 {
					t.Errorf("%s has buffered all errors", path)
				}
			})
		}
	}
}

// pausingReader sleeps before each read.
type pausingReader struct {
	io.Reader
	pause time.Duration
}

func (r pausingReader) Read(p []byte) (int, error) {
	time.Sleep(r.pause)
	return r.Reader.Read(p)
}

func TestImportListsEveryErrorForAClientThatReadsWhileItSends(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		headers        string
		first, between time.Duration
	}{
		{},
		{first: readPatience - time.Second},
		{between: 200 * time.Millisecond},
		{first: 50 * time.Second, headers: "ThunderDB-Full-Duplex: true\r\n"},
	} {
		inBubble(t, servingNewFake(Config{}), func(t *testing.T, dial func(...string) net.Conn) {
			c := dial()
			defer c.Close()
			go io.WriteString(c, badImport(bulkPath, test.headers))
			time.Sleep(test.first)
			if omitted := omittedErrors(t, pausingReader{c, test.between}); omitted > 0 {
				t.Errorf("%+v: %d errors were omitted", test, omitted)
			}
		})
	}
}

func TestImportWaitsForTheClientOfAnOlderRelease(t *testing.T) {
	t.Parallel()
	inBubble(t, servingNewFake(Config{}), func(t *testing.T, dial func(...string) net.Conn) {
		c := dial()
		defer c.Close()
		request, err := http.ReadRequest(bufio.NewReader(strings.NewReader(badImport(bulkPath, ""))))
		if err != nil {
			t.Fatal(err)
		}
		request.ContentLength = -1
		go request.Write(c) // in chunks, with Go's User-Agent
		time.Sleep(50 * time.Second)
		if omitted := omittedErrors(t, c); omitted > 0 {
			t.Errorf("%d errors were omitted", omitted)
		}
	})
}

func TestImportDisconnectsAClientThatNeverReads(t *testing.T) {
	t.Parallel()
	for _, unsent := range []int{0, 10} {
		var s *Server
		newServer := func(t *testing.T) *Server {
			s = newFake(t).serve(t, Config{})
			return s
		}
		inBubble(t, newServer, func(t *testing.T, dial func(...string) net.Conn) {
			c := dial()
			defer c.Close()
			request := badImport(bulkPath, "")
			if _, err := io.WriteString(c, request[:len(request)-unsent]); err != nil {
				t.Fatal(err)
			}
			time.Sleep(s.timeouts.Stream + 2*readPatience)
			synctest.Wait()
			if rest, _ := io.ReadAll(c); len(rest) > 0 {
				t.Errorf("with %d bytes unsent, the connection outlasted the stream timeout", unsent)
			}
		})
	}
}
