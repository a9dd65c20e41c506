package server

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

func remoteOf(t *testing.T, s *Server) *client.Client {
	t.Helper()
	remote, err := client.New(s.HTTPAddr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { remote.Close() })
	return remote
}

// cursorOf returns a current cursor of a cluster that has enabled all features.
func cursorOf(t *testing.T, s *Server) string {
	t.Helper()
	eventually(t, func() error { return s.first.process.Node.CheckFeature(feature.Supported, "the test") })
	return expectEvents(t, s.Client(), client.WatchOptions{Prefix: "w/"})("synced").Cursor
}

func eventually(t *testing.T, check func() error) {
	t.Helper()
	tick, late := time.NewTicker(20*time.Millisecond), time.After(patience)
	defer tick.Stop()
	for err := check(); err != nil; err = check() {
		select {
		case <-tick.C:
		case <-late:
			t.Fatal(err)
		}
	}
}

func TestCursorResumesOnlyInItsOwnCluster(t *testing.T) {
	t.Parallel()
	foreign, s := cursorOf(t, run(t, Config{})), run(t, Config{})
	own, released := cursorOf(t, s), strconv.FormatInt(time.Now().UnixMilli()-1000, 36)
	mustTxn(t, s.Client(), client.TxnPut("w/a", []byte("1")))
	for _, db := range []watchable{s.Client(), remoteOf(t, s)} {
		expectEvents(t, db, client.WatchOptions{Prefix: "w/", Cursor: foreign})("resync", "put w/a 1")
		expectEvents(t, db, client.WatchOptions{Key: "w/a", Cursor: foreign})("resync", "put w/a 1")
		expectEvents(t, db, client.WatchOptions{Prefix: "w/", Cursor: own})("put w/a 1")
		expectEvents(t, db, client.WatchOptions{Prefix: "w/", Cursor: released})("put w/a 1")
	}
}

func TestCursorResyncsAfterARestoreOfOldVersions(t *testing.T) {
	t.Parallel()
	source, s := run(t, Config{}), run(t, Config{})
	mustTxn(t, source.Client(), client.TxnPut("w/a", []byte("1")))
	var records bytes.Buffer
	err := remoteOf(t, source).Changes(t.Context(), time.Time{}, func(_ time.Time, r io.Reader) error {
		_, err := records.ReadFrom(r)
		return err
	})
	cursor := cursorOf(t, s)
	_, failed := remoteOf(t, s).Import(t.Context(), client.NDJSON, &records, nil, client.KeepVersions(), client.IfNoneMatch("*"))
	if err := errors.Join(err, failed); err != nil {
		t.Fatal(err)
	}
	expectEvents(t, s.Client(), client.WatchOptions{Prefix: "w/", Cursor: cursor})("resync", "put w/a 1")
}

func TestEventSourceIsToldToRetry(t *testing.T) {
	t.Parallel()
	s, err := New(Config{Store: Store{URL: storeMemory}, Cluster: Cluster{Join: []string{silentSeed(t)}}}) // never ready
	if err != nil {
		t.Fatal(err)
	}
	notStarted := s.Ready().Error()
	runUntil(t, s)
	eventually(t, func() error { // connections made while the store opens are closed once it is open
		if err := s.Ready(); err.Error() == notStarted {
			return err
		}
		return nil
	})
	ready := run(t, Config{})
	for _, c := range []struct {
		to                    *Server
		query, accept, lastID string
		status                int
		start                 string
	}{
		{s, "", "text/event-stream", "mjk0x2a1", 200, "retry: 1000\nevent: error\nid: mjk0x2a1\ndata: {"},
		{s, "", "text/event-stream", "", 200, "retry: 1000\nevent: error\ndata: {"},
		{s, "", "", "mjk0x2a1", 503, "{"},
		{s, "", "*/*", "", 503, "{"},
		{ready, "?prefx=a", "text/event-stream", "", 400, "{"},
	} {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+c.to.HTTPAddr()+"/v1/watch"+c.query, nil)
		req.Header.Set("Accept", c.accept)
		req.Header.Set("Last-Event-ID", c.lastID)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		isStream := resp.Header.Get("Content-Type") == "text/event-stream"
		if resp.StatusCode != c.status || isStream != (c.status == 200) || !strings.HasPrefix(string(body), c.start) {
			t.Errorf("%+v: got %s, %q", c, resp.Status, body)
		}
	}
}
