package e2e

import (
	"fmt"
	"net/http"

	"github.com/chromedp/chromedp"
)

// followChanges is the part of TestConsole in which another client writes, and the page follows
// without any input.
func followChanges(s *screen, n *node, token string) {
	request := func(method, url, body string) {
		s.t.Helper()
		if r := send(method, url, body, "Authorization", "Bearer "+token, "Content-Type", "application/json"); r.status/100 != 2 {
			s.t.Fatalf("%s %s: %+v", method, url, r)
		}
	}
	key := "log/1" + markup // in the range that the list shows
	s.pointAway()
	request(http.MethodPut, n.key("log/2"), "")
	s.see("#list", "log/2")
	request(http.MethodPost, n.url("/v1/txn"), fmt.Sprintf(`{"then":[{"op":"put","key":%q,"value":%q}]}`, key, markup))
	s.see("#list li:first-child a", key)

	s.click("#list li:first-child a")
	s.see("#value textarea", markup)
	s.see("#where", "has the newest version")
	if shown, err := chromedp.Run(s.tab, chromedp.Evaluate[bool](`document.querySelector("#newer").hasChildNodes()`)); shown || err != nil {
		s.t.Errorf("a key that a transaction has written is shown as outdated: %v", err)
	}
	request(http.MethodPut, n.key(key)+"?ttl=1h", markup+markup)
	s.see("#list li:first-child small", " left")
	s.see("#newer", "A newer version exists")
	s.pointAway()
	request(http.MethodDelete, n.key(key), "")
	request(http.MethodDelete, n.key("log/2"), "")
	s.see("#page", "No keys are in this range")
}
