package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

func TestKeyThatAProxyCouldAlterGoesInTheQuery(t *testing.T) {
	t.Parallel()
	addr := fakeNode(t, func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.RequestURI) })
	item, err := newClient(t, client.Options{}, addr+"/db").Get(t.Context(), "a//b", client.ReadReplicas(1))
	if err != nil || string(item.Value) != "/db/v1/kv/?r=1&key=a%2F%2Fb" {
		t.Errorf("got %+v, %v", item, err)
	}
}

func TestExportWorksThroughAProxyThatRemovesHeaders(t *testing.T) {
	t.Parallel()
	if err := answering(t, 200, "application/x-ndjson", "{}\n").ExportTo(t.Context(), "", io.Discard); err != nil {
		t.Errorf("whole lines without an end marker: %v", err)
	}
	err := answering(t, 200, "application/x-ndjson", "{}\n{\"key\":").ExportTo(t.Context(), "", io.Discard)
	if !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a partial line: error = %v", err)
	}
}

func TestExportOutlastsHeartbeatsButNotSilence(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		body, node := io.Pipe()
		go func() {
			for range 20 {
				<-time.After(time.Minute)
				io.WriteString(node, "\n")
			}
			io.WriteString(node, "{}\n")
		}()
		c := newClient(t, client.Options{HTTP: &http.Client{Transport: transport(func(r *http.Request) (*http.Response, error) {
			context.AfterFunc(r.Context(), func() { body.Close() })
			resp := answer(r, 200, "ThunderDB-End-Marker", "true")
			resp.Body = body
			return resp, nil
		})}})
		var out strings.Builder
		if err := c.ExportTo(t.Context(), "", &out); !errors.Is(err, client.ErrTimeout) || out.String() != "{}\n" {
			t.Errorf("exported %q, %v", &out, err)
		}
	})
}

func TestProxiedImportSendsSlowInputAndDropsAPartialLine(t *testing.T) {
	t.Parallel()
	broken := errors.New("broken input")
	input, feed := io.Pipe()
	addr := fakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); len(body) > 0 {
			if strings.TrimSpace(string(body)) != `{"key":"a","value":"1"}` {
				t.Errorf("received %q", body)
			}
			feed.CloseWithError(broken)
			io.WriteString(w, `{"read":1,"stored":1,"done":true}`)
		}
	})
	go io.WriteString(feed, "a 1\nb 2")
	totals, err := newClient(t, client.Options{}, addr+"/db").Import(t.Context(), client.Text, input, nil)
	if !errors.Is(err, broken) || totals != (client.BulkLine{Read: 1, Stored: 1}) {
		t.Errorf("totals %+v, %v", totals, err)
	}
}

func TestProxiedImportSplitsAllLinesOfTextAlike(t *testing.T) {
	t.Parallel()
	var misread atomic.Int64
	addr := fakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		misread.Add(int64(strings.Count(string(body), "New York") - strings.Count(string(body), `"key":"New York"`)))
		io.WriteString(w, `{"done":true}`)
	})
	input := strings.NewReader("Paris\t1\n" + strings.Repeat("New York\t2\n", 100_000))
	if _, err := newClient(t, client.Options{}, addr+"/db").Import(t.Context(), client.Text, input, nil); err != nil || misread.Load() > 0 {
		t.Errorf("left it to the node to split %d lines: %v", misread.Load(), err)
	}
}

func TestProxiedImportKeepsOtherDatabasesOutOfDatabaseZero(t *testing.T) {
	t.Parallel()
	addr := fakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			t.Errorf("the record was written to %s", r.URL)
		} else if body, _ := io.ReadAll(r.Body); len(body) > 0 {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		}
	})
	input := strings.NewReader(`{"key":"k","value":"v","db":1}`)
	totals, err := newClient(t, client.Options{}, addr+"/db").Import(t.Context(), client.NDJSON, input, nil)
	if totals.Stored != 0 || totals.Failed != 1 {
		t.Errorf("totals %+v, %v", totals, err)
	}
}

func TestProxyMayAddACharset(t *testing.T) {
	t.Parallel()
	for e, err := range answering(t, 200, "Text/Event-Stream; charset=utf-8", "event: synced\n\n").Watch(t.Context(), client.WatchOptions{}) {
		if err != nil || e.Kind != client.EventSynced {
			t.Errorf("the watch returned %+v, %v", e, err)
		}
		break
	}
	_, err := answering(t, 200, "application/json; charset=utf-8", `{"members":[`).Document(t.Context(), "/v1/cluster")
	if !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a truncated document: error = %v", err)
	}
}
