package weborigin

import (
	"slices"
	"strings"
	"testing"
)

func TestOriginsAreWrittenAsBrowsersSendThem(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"http://localhost:5173":         "http://localhost:5173",
		"HTTPS://App.Example.ORG":       "https://app.example.org",
		"https://app.example.org:443":   "https://app.example.org",
		"http://app.example.org:80":     "http://app.example.org",
		"https://app.example.org:80":    "https://app.example.org:80",
		"http://10.0.0.1:03000":         "http://10.0.0.1:3000",
		"http://[FD00:0:0::1]":          "http://[fd00::1]",
		"http://[::1]:3000":             "http://[::1]:3000",
		"http://my_app.3b:81":           "http://my_app.3b:81",
		"https://xn--bcher-kva.example": "https://xn--bcher-kva.example",
	} {
		if got, err := ParseAll([]string{text}); err != nil || !slices.Equal(got, []string{want}) {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestInvalidOriginsAreRefusedWithTheReason(t *testing.T) {
	t.Parallel()
	for want, texts := range map[string][]string{
		"wildcard":                      {"*", "https://*.example.org", "http://localhost:*"},
		"sandboxed":                     {"null", "NULL"},
		"https://a.example allows all":  {"https://a.example/", "https://a.example/app", "https://a.example?", "https://a.example#top"},
		"want http:// or https://":      {"", "a.example", "localhost:3000", "file:///a.html", "ws://a.example", "http://", "http://a b", "http://a\n", "--insecure"},
		"no user or password":           {"https://me:hunter2@a.example"},
		"port from 1 to 65535":          {"http://a.example:0", "http://a.example:65536", "http://a.example:"},
		"as the page's location.origin": {"https://bücher.example", "http://127.1", "http://:80", "http://a..b", "http://[::ffff:1.2.3.4]", "http://[fe80::1%25eth0]"},
	} {
		for _, text := range texts {
			_, err := ParseAll([]string{"http://localhost", text})
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%q: got %v, want an error with %q and no password", text, err, want)
			}
		}
	}
}
