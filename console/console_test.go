package console

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

func ask(path string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, path, nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	Handler().ServeHTTP(w, r)
	return w
}

// A browser gets the page, with all that it refers to, and may load nothing else.
func TestPage(t *testing.T) {
	t.Parallel()
	page := ask("/", "Accept", "text/html,*/*")
	seen := map[string]bool{}
	links := regexp.MustCompile(`(?:href|src)="(console/[^"]+)"|from "\./([^"]+)"`)
	var follow func(from string)
	follow = func(from string) {
		for _, found := range links.FindAllStringSubmatch(from, -1) {
			path := "/console/" + strings.TrimPrefix(found[1]+found[2], "console/")
			if seen[path] {
				continue
			}
			seen[path] = true
			w := ask(path)
			if w.Code != http.StatusOK || w.Header().Get("Content-Type") == "" || w.Header().Get("Content-Security-Policy") != policy {
				t.Errorf("%s: %d %v", path, w.Code, w.Header())
			}
			if again := ask(path, "If-None-Match", w.Header().Get("ETag")); again.Code != http.StatusNotModified {
				t.Errorf("%s again: %d", path, again.Code)
			}
			follow(w.Body.String())
		}
	}
	follow(page.Body.String())
	entries, err := files.ReadDir(".")
	if err != nil || len(seen) != len(entries)-1 { // the page itself
		t.Errorf("the page uses %v of %d files, %v", seen, len(entries), err)
	}
	if strings.Contains(page.Body.String(), "http") {
		t.Error("the page refers to another place")
	}
}

// A program gets a few words, and no page.
func TestHello(t *testing.T) {
	t.Parallel()
	for _, accept := range []string{"", "*/*", "application/json"} {
		if w := ask("/", "Accept", accept); !strings.Contains(w.Body.String(), "/v1/cluster") || w.Header().Get("Content-Type") != "text/plain; charset=utf-8" {
			t.Errorf("%q: %v %s", accept, w.Header(), w.Body)
		}
	}
	if w := ask("/console/none"); w.Code != http.StatusNotFound {
		t.Errorf("a file that there is not: %d", w.Code)
	}
}

// Without a content type, curl stores that of a form, and a browser downloads the value instead of showing it.
func TestCurlExamplesStoreText(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/", "/console/results.js"} {
		example := regexp.MustCompile(`curl -X PUT .*`).FindString(ask(path).Body.String())
		if !strings.Contains(example, "-H 'Content-Type: text/plain'") {
			t.Errorf("%s suggests %q", path, example)
		}
	}
}
