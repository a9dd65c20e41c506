package httpapi

import (
	"bufio"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// guarded is a server in a bubble, with a client named app whose permissions can change.
type guarded struct {
	*testing.T
	clients *Clients
	dial    func(...string) net.Conn
}

func withGuard(t *testing.T, f *fake, permissions string, test func(g guarded)) {
	withGuardOn(t, func(*testing.T) *fake { return f }, permissions, test)
}

// withGuardOn starts the node in the bubble, as a request needs that reaches its executor.
func withGuardOn(t *testing.T, start func(*testing.T) *fake, permissions string, test func(g guarded)) {
	clients := clientsOf(t, "app "+permissions)
	serve := func(t *testing.T) *Server {
		return start(t).serve(t, Config{Accepts: only(clusterToken), Clients: clients})
	}
	inBubble(t, serve, func(t *testing.T, dial func(...string) net.Conn) {
		test(guarded{t, clients, dial})
	})
}

// allow replaces the permissions of app, or revokes its token for "".
func (g guarded) allow(permissions string) {
	var text []byte
	if permissions != "" {
		text = fmt.Appendf(nil, "app sha256:%x %s\n", sha256.Sum256([]byte(tokenOf("app"))), permissions)
	}
	if err := g.clients.Set(text); err != nil {
		g.Fatal(err)
	}
}

// begin sends the start of a request as app, and waits until the server is blocked.
func (g guarded) begin(line, headers, body string) net.Conn {
	c := g.dial()
	g.Cleanup(func() { c.Close() })
	fmt.Fprintf(c, "%s HTTP/1.1\r\nHost: n\r\n%s\r\n%s\r\n%s", line, as("app"), headers, body)
	synctest.Wait()
	return c
}

// answer reads a response, and returns its status and body. It appends "(cut)" if the response is incomplete.
func answer(c net.Conn) string {
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return "(cut)"
	}
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		body = append(body, "(cut)"...)
	}
	return resp.Status + " " + string(body)
}

// answerLater reads a response in the background.
func answerLater(c net.Conn) <-chan string {
	text := make(chan string, 1)
	go func() { text <- answer(c) }()
	return text
}

// expect fails unless text has all the wanted parts.
func (g guarded) expect(text string, want ...string) {
	g.Helper()
	for _, part := range want {
		if !strings.Contains(text, part) {
			g.Errorf("the response ends with %q, want it to contain %q", text[max(0, len(text)-600):], part)
		}
	}
}

func chunk(text string) string { return fmt.Sprintf("%x\r\n%s\r\n", len(text), text) }

const (
	textStream  = "Content-Type: text/plain\r\nTransfer-Encoding: chunked\r\n"
	bothMarkers = "ThunderDB-End-Marker: true\r\nThunderDB-Error-Marker: true\r\n"
	wasRevoked  = "the token was revoked during the request"
)

func TestIdleImportEndsWithItsCountsAndTheCause(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ target, headers, after, code, cause string }{
		"revoked":     {bulkPath, "", "", "unauthorized", wasRevoked},
		"half duplex": {bulkPath + "?half_duplex=true", "", "", "unauthorized", wasRevoked},
		"dry run":     {bulkCheckPath, "", "", "unauthorized", wasRevoked},
		"read only":   {bulkPath, "", "read", "forbidden", "client app lacks the write permission"},
		"versions":    {bulkPath + "?versions=true", "If-None-Match: *\r\n", "write", "forbidden", "client app lacks the admin permission"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFake(t)
			withGuard(t, f, "write admin", func(g guarded) {
				got := answerLater(g.begin("POST "+test.target, textStream+test.headers, chunk("a 1\nb 2\nc par")))
				g.allow(test.after)
				began := time.Now()
				text := <-got
				g.expect(text, `{"read":2,"stored":2,"failed":0}`+"\n"+`{"error":"import aborted: `, test.cause, `"code":"`+test.code)
				if took := time.Since(began); took > grantAge || strings.Contains(text, `"done"`) || strings.Contains(text, "(cut)") {
					g.Errorf("got %q after %v, want a whole response without done within %v", text, took, grantAge)
				}
			})
			if _, stored := f.Entries["c"]; stored {
				t.Error("the incomplete line was stored")
			}
		})
	}
}

func TestImportWithANarrowerPrefixEndsAtTheFirstRecordOutsideIt(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	withGuard(t, f, "write", func(g guarded) {
		c := g.begin("POST "+bulkPath, textStream, chunk("b/1 x\n"))
		got := answerLater(c)
		g.allow("write prefix=a/")
		time.Sleep(2 * grantAge)
		io.WriteString(c, chunk("a/2 x\nb/3 x\na/4 x\n"))
		g.expect(<-got, `{"read":2,"stored":2,"failed":0}`+"\n"+`{"error":"import aborted: `, `may only use keys that begin with \"a/\"`)
	})
	if len(f.Entries) != 2 {
		t.Errorf("%d keys were stored, want 2", len(f.Entries))
	}
}

func TestReloadThatStillAllowsARequestInterruptsNothing(t *testing.T) {
	t.Parallel()
	for _, after := range []string{"read write", "read write admin", "read write prefix=a/"} {
		filled := func(t *testing.T) *fake {
			f := newFake(t)
			f.fill("a/", 2000)
			return f
		}
		withGuardOn(t, filled, "read write", func(g guarded) {
			load := g.begin("POST "+bulkPath, textStream, chunk("a/x 1\n"))
			loaded := answerLater(load)
			export := g.begin("GET /v1/export?prefix=a/", bothMarkers, "")
			put := g.begin("PUT /v1/kv/a/y", "Content-Length: 2\r\n", "1")
			g.allow(after)
			time.Sleep(10 * grantAge)
			io.WriteString(load, chunk("a/z 2\n")+chunk(""))
			io.WriteString(put, "2")
			g.expect(<-loaded, `{"read":2,"stored":2,"failed":0,"done":true}`)
			g.expect(answer(export), `{"done":true}`)
			g.expect(answer(put), "201 Created")
		})
	}
}

func TestRevocationEndsEveryIdleUpload(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"PUT /v1/kv/k", "PUT /v1/kv/?key=k", "POST /v1/batch", "POST /v1/txn", "POST /v1/command", "POST /put", "POST /batch"} {
		for after, want := range map[string]string{"": "401 Unauthorized", "read": "403 Forbidden", "read write prefix=a/": "403 Forbidden"} {
			withGuard(t, newFake(t), "read write", func(g guarded) {
				c := g.begin(line, "Content-Type: application/json\r\nContent-Length: 100\r\n", "[")
				g.allow(after)
				began := time.Now()
				text := answer(c)
				g.expect(text, want, "during the request", `"retryable":false`)
				if _, err := io.ReadAll(c); err != nil || time.Since(began) > grantAge+lastWrite || strings.Contains(text, "applied") {
					g.Errorf("%s: got %q and %v after %v, want a refusal and a close", line, text, err, time.Since(began))
				}
			})
		}
	}
}

func TestRevocationEndsEveryDownloadToAStalledClient(t *testing.T) {
	t.Parallel()
	filled := func(t *testing.T) *fake {
		f := newFake(t)
		f.fill("k", 2000)
		f.Do(t.Context(), &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("large"), Value: []byte(strings.Repeat("x", 1<<20))}}, nil)
		return f
	}
	for _, path := range []string{"/v1/export", "/snapshot", "/snapshot?scope=cluster", "/v1/kv/large", "/get/large", "/v1/keys?values=true"} {
		for _, after := range []string{"", "write", "read prefix=other/"} {
			withGuardOn(t, filled, "read", func(g guarded) {
				c := g.begin("GET "+path, bothMarkers, "")
				g.allow(after)
				time.Sleep(grantAge + lastWrite + time.Millisecond)
				if text := answer(c); !strings.HasSuffix(text, "(cut)") {
					g.Errorf("GET %s with %q: got all %d bytes, want the connection closed", path, after, len(text))
				}
			})
		}
	}
}

func TestClientThatKeepsReadingCannotProlongARevokedRequest(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.fill("k", 10_000)
	withGuard(t, f, "read", func(g guarded) {
		c := g.begin("GET /snapshot", "", "")
		g.allow("")
		began := time.Now()
		for err := error(nil); err == nil; _, err = io.CopyN(io.Discard, c, 64<<10) {
			time.Sleep(lastWrite / 4)
		}
		if took := time.Since(began); took > grantAge+2*lastWrite {
			g.Errorf("the response lasted for %v", took)
		}
	})
}

func TestRevokedExportNeverLooksComplete(t *testing.T) {
	t.Parallel()
	slow := func(t *testing.T) *fake {
		f := newFake(t)
		f.fill("k", 5000)
		f.list = func(node.ListRequest) error { time.Sleep(grantAge * 3 / 4); return nil }
		return f
	}
	for headers, want := range map[string]string{bothMarkers: `{"error":{`, "ThunderDB-End-Marker: true\r\n": "(cut)", "": "(cut)"} {
		withGuardOn(t, slow, "read", func(g guarded) {
			c := g.begin("GET /v1/export", headers, "")
			g.allow("")
			text := answer(c)
			g.expect(text, "200 OK", want)
			if strings.Contains(text, `"done"`) || headers == bothMarkers && !strings.Contains(text, wasRevoked) {
				g.Errorf("the export ends with %q", text[len(text)-300:])
			}
		})
	}
}

func TestRevocationCancelsAWriteAndKeepsItsOutcomeUnknown(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.do = func(ctx context.Context, _ *kv.Op) error {
		<-ctx.Done()
		return ctx.Err()
	}
	for _, test := range []struct{ line, body, status, unknown string }{
		{"PUT /v1/kv/k", "1", "401 Unauthorized", `"applied":"unknown"`},
		{"POST /batch", `{"k":"1"}`, "401 Unauthorized", `"applied":"unknown"`},
		{"POST /v1/batch", `[{"op":"put","key":"k","value":"1"}]`, `"status":401`, "may or may not have been stored"},
	} {
		withGuard(t, f, "write", func(g guarded) {
			c := g.begin(test.line, fmt.Sprintf("Content-Length: %d\r\n", len(test.body)), test.body)
			g.allow("")
			g.expect(answer(c), test.status, wasRevoked, test.unknown)
		})
	}
}

func TestGuardOfAReusedConnectionChecksOnlyItsCurrentRequest(t *testing.T) {
	t.Parallel()
	withGuard(t, newFake(t), "write", func(g guarded) {
		c := g.begin("PUT /v1/kv/a", "Content-Length: 1\r\n", "1")
		g.expect(answer(c), "201 Created")
		g.allow("")
		time.Sleep(3 * grantAge)
		fmt.Fprintf(c, "PUT /v1/kv/b HTTP/1.1\r\nHost: n\r\nAuthorization: Bearer %s\r\nContent-Length: 2\r\n\r\n1", clusterToken)
		time.Sleep(3 * grantAge)
		io.WriteString(c, "2")
		g.expect(answer(c), "201 Created")
		g.allow("write")
		fmt.Fprintf(c, "PUT /v1/kv/c HTTP/1.1\r\nHost: n\r\n%s\r\nContent-Length: 2\r\n\r\n1", as("app"))
		synctest.Wait()
		g.allow("")
		g.expect(answer(c), wasRevoked)
	})
}

// The handler is called directly, as by another program's http.Server.
func TestRemovingTheClusterTokenEndsARequestOfAnEmbeddedHandler(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var removed atomic.Bool
		f := newFake(t)
		f.list = func(node.ListRequest) error {
			removed.Store(true)
			time.Sleep(2 * grantAge)
			return nil
		}
		s := f.serve(t, Config{Accepts: func(token string) bool { return token == clusterToken && !removed.Load() }})
		r := httptest.NewRequest(http.MethodGet, "/v1/export", nil)
		r.Header.Set("Authorization", "Bearer "+clusterToken)
		w := newRecorder()
		s.ServeHTTP(w, r)
		if w.Code != http.StatusUnauthorized || !strings.Contains(w.Body.String(), wasRevoked) {
			t.Errorf("got %d %s, want 401 for a revoked token", w.Code, w.Body)
		}
	})
}

// BenchmarkKeyWithToken is BenchmarkKey for a request that is guarded.
func BenchmarkKeyWithToken(b *testing.B) {
	const head = " /v1/kv/key HTTP/1.1\r\nHost: n1\r\nAuthorization: Bearer " + clusterToken + "\r\n"
	const put = "PUT" + head + "Content-Length: 36\r\n\r\n0123456789abcdef0123456789abcdef0123"
	for _, request := range []string{"GET" + head + "\r\n", put} {
		b.Run(request[:3], func(b *testing.B) {
			s := newFake(b).serve(b, Config{Accepts: only(clusterToken)})
			benchmarkServer(b, s.httpServer(b.Context(), new(sync.WaitGroup)), s.listener, put, request)
		})
	}
}
