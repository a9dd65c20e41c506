package e2e

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// screen is the console in a browser.
type screen struct {
	t   *testing.T
	tab context.Context
}

func (s *screen) do(steps ...chromedp.Action[chromedp.Void]) {
	s.t.Helper()
	ctx, stop := context.WithTimeout(s.tab, time.Minute)
	defer stop()
	if err := chromedp.Do(ctx, steps...); err != nil {
		s.t.Fatal(err)
	}
}

func (s *screen) click(selector chromedp.CSS) {
	s.t.Helper()
	s.do(chromedp.Click(selector))
}

// fill replaces what a field holds.
func (s *screen) fill(selector chromedp.CSS, text string) {
	s.t.Helper()
	s.do(chromedp.Clear(selector), chromedp.SendKeys(selector, text))
}

// see waits until an element shows a text, or a field holds it.
func (s *screen) see(selector, text string) {
	s.t.Helper()
	await(s.t, time.Minute, func() error {
		got, err := chromedp.Run(s.tab, chromedp.Evaluate[string](fmt.Sprintf(
			`(at => at ? at.value ?? at.innerText : "nothing")(document.querySelector(%q))`, selector)))
		if err == nil && !strings.Contains(got, text) {
			err = fmt.Errorf("%s shows %q, want %q", selector, got, text)
		}
		return err
	})
}

// What people do with the console: they show a token, see how the cluster is, change a key that
// somebody else changes too, and learn that a node has died. What a key or a value says runs
// nowhere.
func TestConsole(t *testing.T) {
	t.Parallel()
	const token = "the-token-of-the-cluster"
	s := &screen{t, newTab(t)}
	nodes := newNodes(t, 3)
	for _, n := range nodes {
		n.opts.Token = token
		n.args = append(n.args, "--token", token)
		if n != nodes[0] {
			n.args = append(n.args, "--join", nodes[0].ip+":7946")
		}
		n.start()
	}
	awaitMembers(t, nodes, 3)
	put := func(key, mediaType, value string) {
		t.Helper()
		r := send(http.MethodPut, nodes[1].key(key), value, "Content-Type", mediaType, "Authorization", "Bearer "+token)
		if r.status/100 != 2 {
			t.Fatalf("put: %+v", r)
		}
	}
	const evil = `<img src=x onerror="document.title='run'">`
	put(evil, "text/html", evil)
	put("\xff/..", "application/json", `{"id":9007199254740993}`)

	s.do(chromedp.EmulateViewport(1280, 900), chromedp.Navigate(nodes[0].url("/")))
	s.fill("#token", "wrong\r")
	s.see("#token-wrong", "Invalid token")
	s.fill("#token", token+"\r")
	s.see("#word", "OK")
	s.see("#members", "n3")
	s.see("#ring", "replicas per key")

	s.click(`#list a[href*="onerror"]`)
	s.see("#value textarea", evil)
	s.see("#entry h3", evil)
	s.see("#where", "n2 has the newest version")
	s.click(`#list a[href*="FF"]`)
	s.see("#entry h3", `\xff/..`)
	s.see("#value textarea", `"id": 9007199254740993`)

	s.click("#new")
	s.fill("[name=key]", "greeting")
	s.fill("#value textarea", "good morning")
	s.click("#save")
	s.see("#said", "Created: ")
	s.see("#said", " 3 replicas acknowledged") // 2 of them, or all
	put("greeting", "text/plain", "good evening")
	s.fill("#value textarea", "good night")
	s.click("#save")
	s.see("#conflict", "Another client changed this key")
	s.see("#conflict pre", "good evening")
	s.click("#conflict button")
	s.see("#said", "Saved: ")
	if r := send(http.MethodGet, nodes[1].key("greeting"), "", "Authorization", "Bearer "+token); r.body != "good night" {
		t.Errorf("what was saved is %+v", r)
	}

	for _, key := range []string{"log/3", "log/1", "log/2"} {
		put(key, "text/plain", "")
	}
	s.fill("#range-end", "log/3")
	s.fill("#range-start", "log/1")
	s.see("#list li:first-child a", "log/1")
	s.click("#delete-range")
	s.see("#question-text", "Delete 2 keys")
	s.click("#question-yes")
	s.see("#range-status", "Deleted 2 keys")
	s.see("#page", "No keys are in this range")

	followChanges(s, nodes[1], token, evil)
	editCollections(s, nodes[1], token, evil)

	nodes[2].kill()
	s.see("#word", "DEGRADED")
	s.see("#why", "n3 has been down for")
	s.see("#figures", "≈ ")
	s.see("#ring", "of keys lack a replica")
	title, err := chromedp.Run(s.tab, chromedp.Title())
	if err != nil || title != "DEGRADED · ThunderDB" {
		t.Errorf("the title is %q, %v", title, err)
	}
}
