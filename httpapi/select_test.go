package httpapi

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

// fakeWriteSecond is the second in which all writes to a fake happen.
var fakeWriteSecond = time.Date(2024, time.June, 10, 2, 35, 18, 0, time.UTC)

// A date that is a second early would be that of the value before, and so caches and downloaders would keep that value.
func TestLastModifiedIsTheSecondOfTheWrite(t *testing.T) {
	t.Parallel()
	want := fakeWriteSecond.Format(http.TimeFormat)
	for name, clock := range map[string]time.Duration{
		"at its start":      0,
		"at its end":        999 * time.Millisecond,
		"afterward":         time.Second,
		"behind the writer": -300 * time.Millisecond,
	} {
		s := newFake(t).serve(t, Config{Now: func() time.Time { return fakeWriteSecond.Add(clock) }})
		for _, method := range []string{"PUT", "GET", "HEAD"} {
			date := header(ask(s, method, "/v1/kv/k", "on"), "Last-Modified")
			if date != want {
				t.Errorf("%s: a %s has the date %q, want %q", name, method, date, want)
			}
			expectDateMatches(t, s, date, true)
		}
		expectDateMatches(t, s, fakeWriteSecond.Add(-time.Second).Format(http.TimeFormat), false)
	}
}

// expectDateMatches checks whether each condition takes a date for that of the key k.
func expectDateMatches(t *testing.T, s *Server, date string, matches bool) {
	t.Helper()
	for _, c := range []struct {
		headers       []string
		same, changed int
	}{
		{[]string{"If-Modified-Since: " + date}, 304, 200},
		{[]string{"If-Unmodified-Since: " + date}, 200, 412},
		{[]string{"If-Range: " + date, "Range: bytes=1-"}, 206, 200},
	} {
		want := c.changed
		if matches {
			want = c.same
		}
		if w := ask(s, "GET", "/v1/kv/k", "", c.headers...); w.Code != want {
			t.Errorf("GET with %q: got %d, want %d", c.headers, w.Code, want)
		}
	}
}

func TestSuffixRangeOfNoBytesSelectsNothing(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	ask(s, "PUT", "/v1/kv/k", "hello")
	ask(s, "PUT", "/v1/kv/empty", "")
	for _, c := range []struct {
		key, ranges  string
		status       int
		contentRange string
	}{
		{"k", "-0", 416, "bytes */5"},
		{"k", "-000", 416, "bytes */5"},
		{"k", "-0, - 0,9-", 416, "bytes */5"},
		{"k", "-0,1-2", 206, "bytes 1-2/5"},
		{"k", "-2, -0", 206, "bytes 3-4/5"},
		{"k", "-10", 206, "bytes 0-4/5"},
		{"k", "0-0", 206, "bytes 0-0/5"},
		{"k", "--0", 416, ""},
		{"empty", "-5", 200, ""},
		{"empty", "-0", 200, ""},
		{"empty", "-1,-2", 200, ""},
		{"empty", "0-", 200, ""},
		{"empty", "-x", 416, ""},
	} {
		for _, method := range []string{"GET", "HEAD"} {
			w := ask(s, method, "/v1/kv/"+c.key, "", "Range: bytes="+c.ranges)
			if got := header(w, "Content-Range"); w.Code != c.status || got != c.contentRange {
				t.Errorf("%s of bytes=%s of %s: got %d and %q, want %d and %q", method, c.ranges, c.key, w.Code, got, c.status, c.contentRange)
			}
		}
	}
	w := newRecorder()
	r, _ := http.NewRequestWithContext(t.Context(), "GET", "/console/api.js", http.NoBody)
	r.Header.Set("Range", "bytes=-0")
	s.ServeHTTP(w, r)
	if got := header(w, "Content-Range"); w.Code != 416 || !strings.HasPrefix(got, "bytes */") {
		t.Errorf("bytes=-0 of a file of the console: got %d and %q, want 416 and its size", w.Code, got)
	}
}
