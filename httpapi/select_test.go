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
		}
	}
}

// The second of a write may have had an earlier one, which is the one that the client has.
func TestOnlyALaterDateProvesThatAValueIsUnchanged(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	etag := header(ask(s, "PUT", "/v1/kv/k", "on"), "ETag")
	before := fakeWriteSecond.Add(-time.Second).Format(http.TimeFormat)
	same := fakeWriteSecond.Format(http.TimeFormat)
	after := fakeWriteSecond.Add(time.Second).Format(http.TimeFormat)
	const part = "Range: bytes=1-"
	for _, c := range []struct {
		headers []string
		want    int
	}{
		{[]string{"If-Modified-Since: " + before}, 200},
		{[]string{"If-Modified-Since: " + same}, 200},
		{[]string{"If-Modified-Since: " + fakeWriteSecond.Format(time.ANSIC)}, 200},
		{[]string{"If-Modified-Since: " + same, part}, 206},
		{[]string{"If-Modified-Since: " + same, "If-None-Match: " + etag}, 304},
		{[]string{"If-Modified-Since: " + after}, 304},
		{[]string{"If-Unmodified-Since: " + before}, 412},
		{[]string{"If-Unmodified-Since: " + same}, 200},
		{[]string{"If-Range: " + before, part}, 200},
		{[]string{"If-Range: " + same, part}, 200},
		{[]string{"If-Range: " + same, "Range: bytes=9-"}, 200},
		{[]string{"If-Range: " + after, part}, 200},
		{[]string{"If-Range: " + etag, part}, 206},
		{[]string{"If-Range: W/" + etag, part}, 200},
	} {
		for _, method := range []string{"GET", "HEAD"} {
			if w := ask(s, method, "/v1/kv/k", "", c.headers...); w.Code != c.want {
				t.Errorf("%s with %q: got %d, want %d", method, c.headers, w.Code, c.want)
			}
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
