package client_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

const (
	resyncEvent = "event: resync\nid: 0\ndata: {}\n\n"
	syncedEvent = "event: synced\nid: 1\ndata: {}\n\n"
	errorEvent  = "event: error\ndata: " + `{"title":"no quorum","status":503,"code":"unavailable","node":"n1"}` + "\n\n"
)

// minorityNode answers like a node that has lost its majority, before gossip has told it so.
func minorityNode(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("ThunderDB-Node", "n1")
	io.Copy(io.Discard, r.Body)
	switch r.URL.Path {
	case "/livez", "/readyz":
	case "/v1/watch":
		w.Header().Set("Content-Type", "text/event-stream")
		io.WriteString(w, resyncEvent+errorEvent)
	case "/v1/batch":
		io.WriteString(w, `[{"op":"put","key":"a","status":503,"error":"no quorum"}]`)
	case "/v1/bulk":
		io.WriteString(w, `{"line":1,"error":"no quorum"}`+"\n"+`{"read":1,"failed":1,"done":true}`)
	default:
		refuse(w, "unavailable", "")
	}
}

// majorityNode answers like a healthy node. An import stores each line that is not empty.
func majorityNode(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("ThunderDB-Node", "n2")
	body, _ := io.ReadAll(r.Body)
	switch r.URL.Path {
	case "/v1/watch":
		w.Header().Set("Content-Type", "text/event-stream")
		io.WriteString(w, resyncEvent+syncedEvent)
	case "/v1/batch":
		io.WriteString(w, `[{"op":"put","key":"a","status":201}]`)
	case "/v1/bulk":
		lines := int64(strings.Count(strings.TrimLeft(string(body), "\n"), "\n"))
		json.NewEncoder(w).Encode(client.BulkLine{Read: lines, Stored: lines, Done: true})
	}
}

func serveAt(t *testing.T, h http.HandlerFunc) string {
	srv := httptest.NewServer(h)
	t.Cleanup(srv.Close)
	return srv.URL
}

// lateFailingCalls are the calls that a minorityNode answers with status 200. Each fails its test unless it has
// reached a majorityNode.
var lateFailingCalls = map[string]func(*testing.T, *client.Client){
	"import": importAll,
	"batch": func(t *testing.T, c *client.Client) {
		results, err := c.Batch(t.Context(), []client.BatchOp{client.PutOp("a", nil)})
		if err != nil || results[0].Status != http.StatusCreated || results[0].Error != "" {
			t.Errorf("results %+v, %v", results, err)
		}
	},
	"watch": func(t *testing.T, c *client.Client) {
		want := []client.EventKind{client.EventResync, client.EventSynced}
		if got, err := firstEvents(t, c, len(want)); !slices.Equal(got, want) {
			t.Errorf("events %v, %v; want %v", got, err, want)
		}
	},
}

func importAll(t *testing.T, c *client.Client) {
	const lines = 200_000 // They exceed every buffer, and a request through a proxy.
	totals, err := c.Import(t.Context(), client.Text, strings.NewReader(strings.Repeat("a 1\n", lines)), nil)
	if err != nil || totals != (client.BulkLine{Read: lines, Stored: lines, Done: true}) {
		t.Errorf("totals %+v, %v", totals, err)
	}
}

func firstEvents(t *testing.T, c *client.Client, limit int) (kinds []client.EventKind, _ error) {
	for e, err := range c.Watch(t.Context(), client.WatchOptions{Initial: true}) {
		if err != nil {
			return kinds, err
		}
		kinds = append(kinds, e.Kind)
		if len(kinds) == limit {
			break
		}
	}
	return kinds, nil
}

func TestCallsLeaveANodeWithoutAMajority(t *testing.T) {
	t.Parallel()
	for name, call := range lateFailingCalls {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			call(t, newClient(t, client.Options{}, serveAt(t, minorityNode), serveAt(t, majorityNode)))
		})
	}
}

func TestWatchDoesNotStartWithoutAMajority(t *testing.T) {
	t.Parallel()
	kinds, err := firstEvents(t, newClient(t, client.Options{}, serveAt(t, minorityNode)), 1)
	if len(kinds) > 0 || !errors.Is(err, client.ErrUnavailable) {
		t.Errorf("events %v, %v; want only the node's error", kinds, err)
	}
}

// rejectAndStayOpen answers 503 without asking to close the connection, as HAProxy does.
func rejectAndStayOpen(w http.ResponseWriter, r *http.Request) {
	if r.ContentLength >= 0 { // The client may send its next request on this connection, which then needs an answer too.
		io.Copy(io.Discard, r.Body)
		refuse(w, "unavailable", "")
		return
	}
	conn, _, _ := http.NewResponseController(w).Hijack()
	defer conn.Close()
	io.WriteString(conn, "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/problem+json\r\nContent-Length: 2\r\n\r\n{}")
	io.Copy(io.Discard, conn)
}

func TestImportMovesOnIfItMayNotProbe(t *testing.T) {
	t.Parallel()
	for name, server := range map[string][]string{"stream": nil, "proxy": {"nginx"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onlyBulk := func(bulk http.HandlerFunc) string {
				return serveAt(t, func(w http.ResponseWriter, r *http.Request) {
					w.Header()["Server"] = server
					if r.URL.Path != "/v1/bulk" {
						refuse(w, "forbidden", "")
						return
					}
					bulk(w, r)
				})
			}
			importAll(t, newClient(t, client.Options{}, onlyBulk(rejectAndStayOpen), onlyBulk(majorityNode)))
		})
	}
}

func TestImportWaitsLittleForASilentNodeOnceAnotherHasAnswered(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes := transport(func(r *http.Request) (*http.Response, error) {
			if r.URL.Hostname() == "silent.invalid" {
				<-r.Context().Done()
				return nil, r.Context().Err()
			}
			resp := answer(r, http.StatusOK)
			resp.Body = io.NopCloser(strings.NewReader(`{"done":true}`))
			if r.URL.Path == "/v1/imports" { // The probe's key has lost its replicas.
				resp = answer(r, http.StatusServiceUnavailable, "Content-Type", "application/problem+json")
				resp.Body = io.NopCloser(strings.NewReader(`{"status":503,"code":"unavailable"}`))
			}
			return resp, nil
		})
		c := newClient(t, client.Options{HTTP: &http.Client{Transport: nodes}}, "alive.invalid", "silent.invalid")
		start := time.Now()
		_, err := c.Import(t.Context(), client.Text, strings.NewReader("a 1\n"), nil)
		if waited := time.Since(start); err != nil || waited > time.Second {
			t.Errorf("got %v after %v, want success within a second", err, waited)
		}
	})
}

func TestImportSendsSmallRequestsIfAGatewayDropsTheProbe(t *testing.T) {
	t.Parallel()
	gateway := serveAt(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path != "/v1/bulk":
			panic(http.ErrAbortHandler)
		case r.ContentLength < 0:
			w.WriteHeader(http.StatusLengthRequired)
		default:
			majorityNode(w, r)
		}
	})
	importAll(t, newClient(t, client.Options{}, gateway))
}

func TestRejectedAttemptTakesNoInputFromTheNext(t *testing.T) {
	t.Parallel()
	var rejected io.Reader
	var received []byte
	nodes := transport(func(r *http.Request) (*http.Response, error) {
		resp := answer(r, http.StatusOK)
		switch {
		case r.URL.Path != "/v1/bulk":
		case rejected == nil:
			rejected = r.Body
			resp.StatusCode = http.StatusTooManyRequests
		default:
			rejected.Read(make([]byte, 4)) // A transport may read a body after it has returned the response.
			received, _ = io.ReadAll(r.Body)
			resp.Body = io.NopCloser(strings.NewReader(`{"done":true}`))
		}
		return resp, nil
	})
	const input = "a 1\nb 2\n"
	c := newClient(t, client.Options{HTTP: &http.Client{Transport: nodes}})
	if _, err := c.Import(t.Context(), client.Text, strings.NewReader(input), nil); err != nil || string(received) != input {
		t.Errorf("the node read %q, %v", received, err)
	}
}

func TestBatchIsRetriedOnlyIfItHasChangedNothing(t *testing.T) {
	t.Parallel()
	const unsent = `{"op":"put","key":"a","status":503,"error":"no quorum"}`
	unknown := fmt.Sprintf(`{"op":"put","key":"b","status":503,"until":%q}`, time.Now().Format(time.RFC3339))
	for second, want := range map[string]int32{unsent: 2, unknown: 1, `{"op":"put","key":"b","status":201}`: 1} {
		var requests atomic.Int32
		addr := fakeNode(t, func(w http.ResponseWriter, _ *http.Request) {
			requests.Add(1)
			fmt.Fprintf(w, "[%s,%s]", unsent, second)
		})
		ops := []client.BatchOp{client.PutOp("a", nil), client.PutOp("b", nil)}
		results, err := newClient(t, client.Options{Tries: 2}, addr).Batch(t.Context(), ops)
		if err != nil || !errors.Is(results[0].Err(), client.ErrUnavailable) || requests.Load() != want {
			t.Errorf("%s: results %+v, %v after %d requests, want %d", second, results, err, requests.Load(), want)
		}
	}
}
