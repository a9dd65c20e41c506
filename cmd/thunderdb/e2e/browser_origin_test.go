package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// guidePage returns the page that the HTTP guide shows.
func guidePage(t *testing.T) string {
	t.Helper()
	_, page, found := strings.Cut(read(t, "../../../docs/use/http.md"), "```html\n")
	if !found {
		t.Fatal("the guide shows no page")
	}
	page, _, _ = strings.Cut(page, "```")
	return page
}

func TestPageOfAnAllowedOrigin(t *testing.T) {
	t.Parallel()
	if ranInPrivateNetwork(t) {
		return
	}
	const clusterToken = "the-token-of-the-whole-cluster-0123456789"
	n := newNodes(t, 1)[0]
	tokens := filepath.Join(t.TempDir(), "clients")
	token, errs, code := n.try("token", "create", "web", "--allow", "read,write", "--prefix", "web/", "--tokens", tokens)
	if code != 0 {
		t.Fatal(errs)
	}
	page := strings.NewReplacer("http://localhost:8080", n.base, "TOKEN", strings.TrimSpace(token)).Replace(guidePage(t))
	pages := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprint(w, "<!doctype html>")
		if r.URL.Path == "/guide" {
			fmt.Fprint(w, page)
		}
	})
	allowed := httptest.NewServer(pages)
	defer allowed.Close()
	third := httptest.NewServer(pages)
	defer third.Close()
	n.args = append(n.args, "--token", clusterToken, "--tokens", tokens, "--allow-origin", allowed.URL)
	n.opts.Token = clusterToken
	n.start()
	awaitMembers(t, []*node{n}, 1)
	const bearer = "Bearer " + clusterToken
	key := n.url("/v1/kv/web/motto")

	s := &screen{t, newTab(t)}
	s.do(chromedp.Navigate(allowed.URL + "/guide"))
	s.see("pre", `"value":"second"`)
	send("PUT", key, "third", "Authorization", bearer)
	s.see("pre", `"value":"third"`)

	// fetch returns what a page of origin learns from a request.
	fetch := func(origin, url, options string) string {
		t.Helper()
		s.do(chromedp.Navigate(origin))
		got, err := chromedp.Run(s.tab, chromedp.Evaluate[string](fmt.Sprintf(`{
			const headers = {Authorization: %q}
			fetch(%q, {%s}).then(
				async r => r.status + " " + r.headers.get("ThunderDB-Node") + " " + await r.text(),
				() => "blocked")
		}`, bearer, url, options), chromedp.EvalAwaitPromise))
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	for _, c := range []struct{ origin, url, options, want string }{
		{allowed.URL, key, `method: "PUT", body: "stale", headers: {...headers, "If-None-Match": "*"}`, `412 n1 {"type"`},
		{allowed.URL, key, ``, `401 n1 {"type"`},
		{allowed.URL, n.url("/v1/keys"), `headers`, `200 n1 {"keys"`},
		{allowed.URL, n.url("/v1/batch"), `method: "POST", headers, body: '[{"op":"get","key":"web/motto"}]'`, `200 n1 [`},
		{allowed.URL, n.url("/v1/txn"), `method: "POST", headers, body: '{"then":[{"op":"put","key":"a","value":"1"}]}'`, `200 n1 {"succeeded":true`},
		{allowed.URL, key, `headers, credentials: "include"`, "blocked"},
		{allowed.URL, n.url("/v1/cluster"), `headers`, "blocked"},
		{allowed.URL, n.url("/v1/cluster/replicas/1"), `method: "POST", headers`, "blocked"},
		{allowed.URL, n.url("/debug/pprof/heap"), `headers`, "blocked"},
		{third.URL, key, `headers`, "blocked"},
		{third.URL, key, ``, "blocked"},
		{third.URL, key, `method: "PUT", body: "foreign", headers`, "blocked"},
		{third.URL, n.url("/v1/watch"), `headers`, "blocked"},
		{allowed.URL, key, `headers`, "200 n1 third"},
	} {
		if got := fetch(c.origin, c.url, c.options); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s with {%s} from %s: got %q, want %q", c.url, c.options, c.origin, got, c.want)
		}
	}
}
