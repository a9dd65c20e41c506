package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// wantTexts waits until the elements that match a selector have exactly these texts.
func (s *screen) wantTexts(selector string, want ...string) {
	s.t.Helper()
	script := fmt.Sprintf(`[...document.querySelectorAll(%q)].map(e => e.textContent)`, selector)
	s.await(func() error {
		got, err := chromedp.Run(s.tab, chromedp.Evaluate[[]string](script))
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("%s shows %q, want %q", selector, got, want)
		}
		return err
	})
}

func (s *screen) wantRows(names ...string) {
	s.t.Helper()
	s.wantTexts("#list a", names...)
}

// rowOf selects the link of a key or folder by its whole name.
func rowOf(name string) string { return fmt.Sprintf("#list a[title=%q]", name) }

func TestConsoleBrowsesFolders(t *testing.T) {
	t.Parallel()
	if ranInPrivateNetwork(t) {
		return
	}
	w, n := newWorkbench(t)
	for _, part := range []func(workbench, *node){
		keepFolderAndPageInURL, keepFocusOnNext, chooseSeparator, browseMixedKeys, browseUnusualNames,
		continueEmptyPages, dropLateListing, pageThroughLargeFolders,
	} {
		w.do(chromedp.Navigate("about:blank"))
		w.redis("FLUSHALL")
		part(w, n)
	}
}

func keepFolderAndPageInURL(w workbench, n *node) {
	var names []string // Keys and folders alternate, and fill exactly two pages.
	for i := range 30 {
		name := fmt.Sprintf("%02d", i)
		w.redis("MSET", "user/"+name, "", "user/"+name+"/mail", "")
		names = append(names, name, name+"/")
	}
	w.redis("SET", "web/a", "")
	w.do(chromedp.Navigate(n.url("/")))
	w.wantRows("user/", "web/")
	w.press(rowOf("user/"))
	w.wantRows(names[:30]...)
	w.wait(`document.activeElement.matches("#crumbs :last-child")`)
	w.press("#more")
	w.wantRows(names[30:]...)
	w.count("#more", 0)
	w.press(rowOf("user/20/"))
	w.wantTexts("#crumbs a", "All keys", "user/", "20/")
	w.eval("history.back()")
	w.wantRows(names[30:]...)
	w.do(chromedp.Reload())
	w.wantRows(names[30:]...)
	w.eval("history.forward()")
	w.wantRows("mail")

	// A link with only a key opens its folder. Turning a page keeps an unsaved edit.
	w.open("user/07")
	w.wantTexts("#list [aria-current]", "07")
	w.fill("#value textarea", "draft")
	w.press("#more")
	w.wantRows(names[30:]...)
	w.press("#save")
	w.see("#said", "Saved")
	w.want("draft", "GET", "user/07")
	w.press("#close")
	w.count("#entry h3", 0)
	w.press("#back")
	w.wantRows(names[:30]...)

	w.fill("#prefix", "user/29")
	w.wantRows("29", "29/")
	w.fill("#pattern", "*mail")
	w.do(chromedp.Reload())
	w.wantRows("user/29/mail")
}

func keepFocusOnNext(w workbench, n *node) {
	w.redis("SELECT", 1) // A live update would restart the listing.
	for i := range 61 {
		w.redis("SET", i, "")
	}
	w.redis("SELECT", 0)
	w.do(chromedp.Navigate(n.url("/#1/")))
	w.press("#more")
	w.see("#page", "Page 2")
	w.do(chromedp.KeyEvent("\r"))
	w.see("#page", "Page 3 of 3")
}

func chooseSeparator(w workbench, n *node) {
	w.redis("MSET", "cache:/a", "", "user:1", "", "web/a", "")
	w.do(chromedp.Navigate(n.url("/")))
	w.wantRows("cache:", "user:", "web/")
	w.focus("#separator")
	w.do(chromedp.KeyEvent(kb.ArrowDown))
	w.wantRows("cache:/", "user:1", "web/")
	w.do(chromedp.Reload())
	w.wantRows("cache:/", "user:1", "web/")
	w.focus("#separator")
	w.do(chromedp.KeyEvent(kb.End))
	w.wantRows("cache:/a", "user:1", "web/a")
	w.eval(`location.hash = "#?separator=%3A"`)
	w.wantRows("cache:", "user:", "web/a")
}

func browseMixedKeys(w workbench, n *node) {
	paths := [][]string{{"a:", ":", "b"}, {"https:", "/", "/", "host/", "a"}, {"log/", "12:", "30:", "01"}}
	for _, path := range paths {
		w.redis("SET", strings.Join(path, ""), "")
	}
	w.do(chromedp.Navigate(n.url("/")))
	for _, path := range paths {
		w.wantRows("a:", "https:", "log/")
		for i := 1; i < len(path); i++ {
			w.press(rowOf(strings.Join(path[:i], "")))
			w.wantRows(path[i])
		}
		w.press("#crumbs a")
	}
	w.open("log/12:30:01")
	w.wantTexts("#crumbs a", "All keys", "log/", "12:", "30:")
}

func browseUnusualNames(w workbench, n *node) {
	w.do(chromedp.EmulateViewport(360, 740), chromedp.Navigate(n.url("/")))
	escaped := strings.NewReplacer("\xff", `\xff`, "\n", `\u{a}`).Replace
	for _, folder := range []string{"/", "\xff\n/", `\xfe/`, "%2F #?&page=2+/", "שלום/", markup + "/", strings.Repeat("long", 100) + "/"} {
		shown := escaped(folder)
		w.redis("MSET", folder, "", folder+"/b", "")
		w.press(rowOf(shown))
		w.wantRows(shown, "/")
		w.wantTexts("#crumbs a", "All keys", shown)
		w.fits()
		w.count("main img", 0)

		w.press("#new")
		w.see("[name=key]", shown)
		w.do(chromedp.KeyEvent("x"))
		w.press("#save")
		w.see("#said", "Created")
		w.want("1", "EXISTS", folder+"x")
		w.press("#close")
		w.wantRows(shown, "/", "x")
		w.press("#delete-range")
		w.confirm("Delete 3 keys")
		w.see("#page", "No keys have this prefix")
		w.press("#crumbs a")
	}
}

// interceptListings opens a database without live updates, with the folders a/ and b/. From then on, the page gets
// its listings from reply, a JavaScript function of the query and of a function that sends it to the node.
func (w workbench) interceptListings(n *node, reply string) {
	w.t.Helper()
	w.redis("SELECT", 1)
	w.redis("MSET", "a/1", "", "b/2", "")
	w.redis("SELECT", 0)
	w.do(chromedp.Navigate(n.url("/#1/")))
	w.wantRows("a/", "b/")
	w.eval(fmt.Sprintf(`window.fetch = (real => async (path, options) => {
		if (!path.startsWith("v1/keys?")) return real(path, options);
		const query = new URL(path, location).searchParams;
		const ask = async () => (await real("v1/keys?" + query, options)).json();
		return { ok: true, json: () => (%s)(query, ask) };
	})(fetch)`, reply))
}

func continueEmptyPages(w workbench, n *node) {
	w.interceptListings(n, `query => query.get("cursor") === "next"
		? new Promise(resolve => window.answer = resolve)
		: { keys: [], folders: [], cursor: "next", complete: false }`)
	w.press(rowOf("a/"))
	w.see("#page", "Loading")
	w.eval(`answer({ keys: [], folders: [{ key: "a/late/" }], complete: true })`)
	w.wantRows("late/")
}

func dropLateListing(w workbench, n *node) {
	w.interceptListings(n, `(query, ask) => query.get("prefix") === "a/" ? new Promise(resolve => window.answer = resolve) : ask()`)
	w.press(rowOf("a/"))
	w.wait(`"answer" in window`)
	w.press(rowOf("b/"))
	w.wantRows("2")
	w.eval(`answer({ keys: [], folders: [{ key: "a/late/" }], complete: true })`)
	w.wantRows("2")
}

func pageThroughLargeFolders(w workbench, n *node) {
	var names []string
	w.redis("SELECT", 1)
	for name := range strings.SplitSeq("0123456789abcdefghij", "") { // The key a/1 of interceptListings is among them.
		names = append(names, name, name+"/", name+":")
		args := []any{"MSET", "a/" + name, "", "a/" + name + "/x:y", "", "a/" + name + ":x/y", ""}
		for j := range 200 {
			args = append(args, fmt.Sprintf("a/%s:%d", name, j), "")
		}
		w.redis(args...)
	}
	w.interceptListings(n, `(_, ask) => {
		window.requests = (window.requests ?? 0) + 1;
		return ask();
	}`)
	w.press(rowOf("a/"))
	w.wantRows(names[:30]...)
	w.press("#more")
	w.wantRows(names[30:]...)
	w.see("#page", "Page 2 of 2")
	w.wait(`requests <= 25`) // At most one request for each large folder, however many keys it has.
}
