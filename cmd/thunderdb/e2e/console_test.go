package e2e

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/internal/launch"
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

// point is a position in the viewport, in CSS pixels.
type point struct {
	X float64 `json:"x"`
	Y float64 `json:"y"`
}

// pointAt scrolls an element into view and moves the mouse to its center, which it returns. It waits
// until the element is enabled and under the mouse.
func (s *screen) pointAt(selector string) point {
	s.t.Helper()
	locate := fmt.Sprintf(`(target => {
		target.scrollIntoView({ block: "nearest", behavior: "instant" });
		const { x, y, width, height } = target.getBoundingClientRect();
		return { x: x + width / 2, y: y + height / 2 };
	})(document.querySelector(%q))`, selector)
	var center point
	s.await(func() error {
		var err error
		center, err = chromedp.Run(s.tab, chromedp.Evaluate[point](locate))
		if err != nil {
			return fmt.Errorf("locate %s: %w", selector, err)
		}
		s.do(chromedp.MouseEvent(chromedp.MouseMoved, center.X, center.Y))
		reached, err := chromedp.Run(s.tab, chromedp.Evaluate[bool](fmt.Sprintf(
			`(target => !target.disabled && target.contains(document.elementFromPoint(%f, %f)))(document.querySelector(%q))`,
			center.X, center.Y, selector)))
		if err == nil && !reached {
			err = fmt.Errorf("%s is disabled, hidden or covered at %v", selector, center)
		}
		return err
	})
	return center
}

// pointAway moves the mouse to the margin of the page. A list does not update while the mouse is on one of its links.
func (s *screen) pointAway() {
	s.t.Helper()
	s.do(chromedp.MouseEvent(chromedp.MouseMoved, 1, 1))
}

// click points at an element, and then presses and releases the mouse button once. Like a user, it
// misses if the element moves in between.
func (s *screen) click(selector string) {
	s.t.Helper()
	center := s.pointAt(selector)
	s.do(chromedp.MouseClickXY(center.X, center.Y))
}

// fill replaces what a field holds, as pasting does. A final "\r" presses Enter.
func (s *screen) fill(selector chromedp.CSS, text string) {
	s.t.Helper()
	text, enter := strings.CutSuffix(text, "\r")
	s.focus(string(selector))
	s.eval(fmt.Sprintf(`(document.activeElement.select(), document.execCommand("insertText", false, %q))`, text))
	if enter {
		s.do(chromedp.KeyEvent("\r"))
	}
}

// focus waits until an element can take the focus, and gives it to it.
func (s *screen) focus(selector string) {
	s.t.Helper()
	s.wait(fmt.Sprintf(`(e => { e?.focus(); return e === document.activeElement })(document.querySelector(%q))`, selector))
}

// await polls often, because the test waits for the page hundreds of times.
func (s *screen) await(check func() error) {
	s.t.Helper()
	if err := launch.Await(s.t.Context(), 10*time.Millisecond, time.Minute, check); err != nil {
		s.t.Fatal(err)
	}
}

// see waits until an element shows a text, or a field holds it.
func (s *screen) see(selector, text string) {
	s.t.Helper()
	s.await(func() error {
		got, err := chromedp.Run(s.tab, chromedp.Evaluate[string](fmt.Sprintf(
			`(at => at ? at.value ?? at.innerText : "nothing")(document.querySelector(%q))`, selector)))
		if err == nil && !strings.Contains(got, text) {
			err = fmt.Errorf("%s shows %q, want %q", selector, got, text)
		}
		return err
	})
}

// eval runs a script in the page, and returns its result as a string.
func (s *screen) eval(script string) string {
	s.t.Helper()
	got, err := chromedp.Run(s.tab, chromedp.Evaluate[string]("(async () => String(await ("+script+")))()", chromedp.EvalAwaitPromise))
	if err != nil {
		s.t.Fatalf("%s: %v", script, err)
	}
	return got
}

// wait waits until a condition in the page holds.
func (s *screen) wait(condition string) {
	s.t.Helper()
	s.await(func() error {
		holds, err := chromedp.Run(s.tab, chromedp.Evaluate[bool](condition)) // fails while the page reloads
		if err == nil && !holds {
			err = fmt.Errorf("not true: %s", condition)
		}
		return err
	})
}

// count waits until a number of visible elements match a selector.
func (s *screen) count(selector string, n int) {
	s.t.Helper()
	s.wait(fmt.Sprintf(`[...document.querySelectorAll(%q)].filter(e => e.checkVisibility()).length === %d`, selector, n))
}

// press focuses a button and presses Enter.
func (s *screen) press(selector string) {
	s.t.Helper()
	s.focus(selector)
	s.do(chromedp.KeyEvent("\r"))
}

// confirm answers yes to a question that contains a text.
func (s *screen) confirm(text string) {
	s.t.Helper()
	s.see("#question[open] p", text)
	s.press("#question-yes")
}

// open opens a key of database 0.
func (s *screen) open(key string) {
	s.t.Helper()
	s.eval(`location.hash = "#"`)
	s.count("#entry h3", 0)
	s.eval(fmt.Sprintf(`location.hash = "#key/" + encodeURIComponent(%q)`, key))
	s.see("#entry h3", key)
}

// fits checks that the page does not scroll sideways.
func (s *screen) fits() {
	s.t.Helper()
	s.wait(`document.documentElement.scrollWidth <= document.documentElement.clientWidth`)
}

// workbench is the console beside a Redis client of another node.
type workbench struct {
	*screen
	pool  *redis.Client
	other *redis.Conn
}

// redis runs a command as the other client, and returns its reply as fmt.Sprint does.
func (w workbench) redis(args ...any) string {
	w.t.Helper()
	reply, err := w.other.Do(w.t.Context(), args...).Result()
	if err != nil && !errors.Is(err, redis.Nil) {
		w.t.Fatalf("%.80q: %v", fmt.Sprintln(args...), err)
	}
	return fmt.Sprint(reply)
}

func (w workbench) want(reply string, args ...any) {
	w.t.Helper()
	if got := w.redis(args...); got != reply {
		w.t.Errorf("%.80q: got %.200q, want %.200q", fmt.Sprintln(args...), got, reply)
	}
}

// markup must be shown as text wherever it is stored.
const markup = `<img src=x onerror="document.title='run'">`

// What people do with the console: they show a token, see how the cluster is, change a key that
// somebody else changes too, and learn that a node has died. What a key or a value says runs
// nowhere.
func TestConsole(t *testing.T) {
	t.Parallel()
	if ranInPrivateNetwork(t) {
		return
	}
	const token = "the-token-of-the-cluster"
	s := &screen{t, newTab(t)}
	nodes := newNodes(t, 3)
	clients := filepath.Join(t.TempDir(), "clients")
	write(t, clients, fmt.Sprintf("reader sha256:%x read\nshop sha256:%x read write prefix=shop:\n", sha256.Sum256([]byte(readerToken)), sha256.Sum256([]byte(shopToken))))
	for _, n := range nodes {
		n.opts.Token = token
		n.args = append(n.args, "--token", token, "--tokens", clients, "--max-value", "2MiB", "--redis", n.ip+":6379")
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
	put(markup, "text/html", markup)
	put("\xff/..", "application/json", `{"id":9007199254740993}`)

	s.do(chromedp.EmulateViewport(1280, 900), chromedp.Navigate(nodes[0].url("/")))
	s.fill("#token", "wrong\r")
	s.see("#token-wrong", "Invalid token")
	s.fill("#token", token+"\r")
	s.see("#word", "OK")
	s.see("#members", "n3")
	s.see("#ring", "replicas per key")

	s.click(`#list a[href*="onerror"]`)
	s.see("#value textarea", markup)
	s.see("#entry h3", markup)
	s.see("#where", "n2 has the newest version")
	s.click(`#list .folder a[href*="FF"]`)
	s.click(`#list a[href^="#key/%FF"]`)
	s.see("#entry h3", `\xff/..`)
	s.see("#value textarea", `"id": 9007199254740993`)

	s.click("#crumbs a")
	s.count("#crumbs a", 1)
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

	followChanges(s, nodes[1], token)

	pool := redis.NewClient(&redis.Options{Addr: nodes[1].ip + ":6379", Password: token, Protocol: 2, ReadTimeout: time.Minute})
	defer pool.Close()
	w := workbench{s, pool, pool.Conn()}
	s.do(chromedp.EmulateViewport(360, 740))
	for _, part := range []func(workbench){
		editHash, editFieldTTLs, editList, editSets, pageThroughLargeCollections, handleLargeValues, readValuesOnAPhone,
		uploadValues, uploadElement, createCollections, inspectStream, searchDatabases, useCommandLine, diagnose, useLimitedTokens,
	} {
		s.pointAway()
		part(w)
		s.fits()
		s.count("main img", 0)
	}
	w.signIn(token)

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
