package e2e

import (
	"testing"

	"github.com/chromedp/chromedp"
)

func TestConsoleOffersToSearchForKeysThatContainAWord(t *testing.T) {
	t.Parallel()
	if ranInPrivateNetwork(t) {
		return
	}
	s := &screen{t, newTab(t)}
	n := startCluster(t, 1)[0]
	const special = `a?[b]\c`
	for _, key := range []string{"greeting", "shop/greeter", "1" + special, "1axbc", "1" + markup} {
		putText(t, n, key, "hello")
	}
	s.do(chromedp.EmulateViewport(360, 740), chromedp.Navigate(n.url("/")))
	s.see("#list", "greeting")
	s.count("#wider", 0)

	s.fill("#pattern", "greet")
	s.see("#wider", "Search for *greet*")
	s.click("#wider")
	s.see("#pattern", "*greet*")
	s.count("#list a", 2)
	s.count("#wider", 0)

	// The word is taken literally, and stays text.
	for word, pattern := range map[string]string{special: `*a\?\[b]\\c*`, markup: "*" + markup + "*"} {
		s.fill("#pattern", word)
		s.see("#wider", pattern)
		s.count("main img", 0)
		s.fits()
		s.press("#wider")
		s.see("#list", "1"+word)
		s.count("#list a", 1)
	}

	// A pattern gets no offer, and neither does a word that is a key.
	s.fill("#pattern", "none*")
	s.see("#page", "No keys match this pattern")
	s.count("#wider", 0)
	s.fill("#pattern", "greeting")
	s.see("#list", "greeting")
	s.count("#wider", 0)

	// The search stays in the open folder, and a refresh leaves the focus on the link.
	s.eval(`location.hash = "#?prefix=shop/&match=greet"`)
	s.see("#wider", "*greet*")
	s.focus("#wider")
	s.eval(`import("./console/keys.js").then(keys => keys.refresh())`)
	s.do(chromedp.KeyEvent("\r"))
	s.see("#list", "shop/greeter")
	s.count("#list a", 1)

	// There is no offer while the search has more keys to examine.
	s.eval(`window.fetch = (original => (url, options) => {
		if (!String(url).includes("v1/keys")) return original(url, options);
		return String(url).endsWith("cursor=") ? Promise.resolve(Response.json({ keys: [], cursor: "next", complete: false })) : new Promise(() => {});
	})(fetch)`)
	s.fill("#pattern", "slow")
	s.see("#page", "Loading")
	s.count("#wider", 0)
}
