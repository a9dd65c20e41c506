package e2e

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/chromedp/chromedp"
)

// The tests that nothing moves a control unless the user asks for it.

const entryControls = "#entry > header a, #value textarea, #entry .fields input, #entry > .actions > *"

// rectangles describes the position in the viewport and the size of each element that matches a selector.
func (s *screen) rectangles(selector string) string {
	s.t.Helper()
	described := s.eval(fmt.Sprintf(`[...document.querySelectorAll(%q)].map(element => {
		const { x, y, width, height } = element.getBoundingClientRect();
		return (element.textContent || element.name) + ": " + [x, y, width, height].join(" ");
	}).join("\n")`, selector))
	if described == "" {
		s.t.Fatalf("nothing matches %s", selector)
	}
	return described
}

// wantUnmoved checks that the elements that match a selector have the same rectangles after a change.
//
// Five seconds after the last input, the page keeps only the control under the pointer in place. A change
// can take longer than that, so the user stays active until it is over.
func (s *screen) wantUnmoved(selector string, change func()) {
	s.t.Helper()
	activity := s.eval(`setInterval(() => dispatchEvent(new KeyboardEvent("keydown", { key: "Shift" })), 100)`)
	defer s.eval("clearInterval(" + activity + ")")

	before := s.rectangles(selector)
	change()
	after := s.rectangles(selector)
	if after != before {
		s.t.Errorf("controls have moved from\n%s\nto\n%s", before, after)
	}
}

// wantUncovered checks that a click at the center of each element that matches a selector would reach it.
func (s *screen) wantUncovered(selector string) {
	s.t.Helper()
	covered := s.eval(fmt.Sprintf(`[...document.querySelectorAll(%q)].filter(element => {
		const { x, y, width, height } = element.getBoundingClientRect();
		return !element.contains(document.elementFromPoint(x + width / 2, y + height / 2));
	}).map(element => element.outerHTML)`, selector))
	if covered != "" {
		s.t.Errorf("covered or outside the viewport: %s", covered)
	}
}

// putText writes a key as another client.
func putText(t *testing.T, n *node, key, value string) {
	t.Helper()
	r := send(http.MethodPut, n.key(key), value, "Content-Type", "text/plain")
	if r.status/100 != 2 {
		t.Fatalf("put %s: %+v", key, r)
	}
}

func TestConsoleNoticeDoesNotMoveButtons(t *testing.T) {
	t.Parallel()
	if ranInPrivateNetwork(t) {
		return
	}
	s := &screen{t, newTab(t)}
	n := startCluster(t, 1)[0]
	s.do(chromedp.Navigate(n.url("/")))
	s.see("#word", "OK")

	for _, width := range []int64{1280, 360} {
		key := fmt.Sprint("width-", width)
		putText(t, n, key, "old")
		s.do(chromedp.EmulateViewport(width, 740))
		s.see("#list", key)
		s.open(key)
		s.see("#where", "has the newest version")
		s.eval(`document.querySelector("#entry").scrollIntoView()`)
		s.pointAt("#save")

		s.wantUnmoved(entryControls, func() {
			putText(t, n, key, "new")
			s.see("#newer", "A newer version exists")
		})
		s.wantUncovered(entryControls + ", #newer, #newer button")
		s.wait(`(notice => notice.scrollHeight <= notice.clientHeight)(document.querySelector("#newer"))`)
		s.fits()

		s.click("#newer button")
		s.see("#value textarea", "new")
		s.count("#newer button", 0)
		// A screen reader announces only the changes of a live region that is already rendered.
		s.count("#newer[role=status]", 1)
		s.click("#entry > header a")
		s.count("#entry h3", 0)
		s.pointAway()
	}
}

func TestConsoleLiveUpdatesDoNotMoveControls(t *testing.T) {
	t.Parallel()
	if ranInPrivateNetwork(t) {
		return
	}
	s := &screen{t, newTab(t)}
	nodes := startCluster(t, 3)
	putText(t, nodes[0], "b", "")
	// The viewport holds the whole page, so the browser cannot hide a shift by scrolling.
	s.do(chromedp.EmulateViewport(1000, 2000), chromedp.Navigate(nodes[0].url("/")))
	s.see("#word", "OK")

	// A new key waits until the pointer has left the list.
	s.pointAt("#list a")
	s.wantUnmoved("#list a", func() {
		putText(t, nodes[0], "a", "")
		s.wait(`document.querySelector("[data-paused] #list") !== null || document.querySelectorAll("#list a").length > 1`)
	})
	s.pointAway()
	s.see("#list li:first-child a", "a")
	s.count("[data-paused]", 0)

	// The button that deletes the selection appears with the first key in it.
	s.fill("#prefix", "c")
	s.see("#page", "No keys have this prefix")
	s.pointAt("#range-end")
	s.wantUnmoved("#range input", func() {
		putText(t, nodes[0], "c", "")
		s.see("#list", "c")
	})
	s.wantUncovered("#delete-range")

	// A failure is reported at once, but the banner grows only when the user no longer aims.
	s.pointAt("#new")
	s.wantUnmoved("summary, #new, #find > *", func() {
		nodes[2].kill()
		s.see("#word", "DEGRADED")
		s.see("#why", "n3 has been down for")
		s.see("#ring", "of keys lack a replica")
	})
	s.pointAway()
	s.wait(`(banner => banner.scrollHeight <= banner.clientHeight)(document.querySelector("#state"))`)
	s.count("[data-held]", 0)
}

// At the end of the page, a shorter list would make the browser scroll, and move the panel beside the list.
func TestConsoleShrinkingListDoesNotMoveButtons(t *testing.T) {
	t.Parallel()
	if ranInPrivateNetwork(t) {
		return
	}
	s := &screen{t, newTab(t)}
	n := startCluster(t, 1)[0]
	putText(t, n, "kept", "")
	for i := range 25 {
		putText(t, n, fmt.Sprint("removed-", i), "")
	}
	s.do(chromedp.EmulateViewport(1280, 900), chromedp.Navigate(n.url("/#key/kept")))
	s.see("#where", "has the newest version")
	s.count("#list a", 26)
	s.eval(`scrollTo(0, document.documentElement.scrollHeight)`)

	s.pointAt("#save")
	s.wantUnmoved(entryControls, func() {
		r := send(http.MethodDelete, n.url("/v1/keys?prefix=removed-"), "")
		if r.status != http.StatusOK {
			t.Fatalf("delete the keys: %+v", r)
		}
		s.count("#list a", 1)
	})
}

func TestConsoleChaosButtonsStayInPlace(t *testing.T) {
	t.Parallel()
	if ranInPrivateNetwork(t) {
		return
	}
	const (
		pause = `[aria-label="Pause n2"]`
		heal  = `[aria-label="Heal n2"]`
	)
	s := &screen{t, newTab(t)}
	demo := startChaosDemo(t)
	s.do(chromedp.EmulateViewport(1280, 900), chromedp.Navigate(demo.page))
	s.see("#members", "n2")

	s.pointAt(pause)
	s.wantUnmoved("#victims button", func() {
		s.click(pause)
		s.see("#victim-n2 em", "paused")
		s.see("#word", "DEGRADED")
	})
	s.count(pause+":disabled", 1)
	s.click(heal)
	s.count(pause+":enabled", 1)
	s.count(heal+":disabled", 1)
}
