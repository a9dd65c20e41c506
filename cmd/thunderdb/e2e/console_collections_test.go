package e2e

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/chromedp/chromedp"
)

// editCollections is the part of TestConsole that creates and edits each collection type. markup must
// be shown as text.
func editCollections(s *screen, n *node, token, markup string) {
	request := func(method, url, body string) string {
		s.t.Helper()
		r := send(method, url, body, "Authorization", "Bearer "+token)
		if r.status/100 != 2 {
			s.t.Fatalf("%s %s: %+v", method, url, r)
		}
		return r.body
	}
	open := func(typ, elements string) {
		s.t.Helper()
		request(http.MethodPut, n.key(typ)+"?ttl=1h&type="+typ, elements)
		if _, err := chromedp.Run(s.tab, chromedp.Evaluate[string](`location.hash = "#key/`+typ+`"`)); err != nil {
			s.t.Fatal(err)
		}
		s.see("#entry h3", typ)
	}
	save := func(key, want string) {
		s.t.Helper()
		s.click("#save")
		s.see("#said", "acknowledged")
		if got := request(http.MethodGet, n.key(key), ""); got != want {
			s.t.Errorf("%s is %s, want %s", key, got, want)
		}
	}

	quoted := strconv.Quote(markup)
	open("hash", `[[`+quoted+`,"old"],[{"b64":"/w=="},"a\r\nb"]]`)
	s.see(`[aria-label="Field 0"]`, markup)
	s.see(`[aria-label="Value 1"]`, "61 0d 0a 62")
	s.fill(`[aria-label="Value 0"]`, "new")
	s.fill(`[aria-label="Field 1"]`, "fe")
	save("hash", `[[`+quoted+`,"new"],[{"b64":"/g=="},"a\r\nb"]]`)
	s.see("#facts", "expires in")

	firstPage := "[" + strings.Repeat(`"x",`, 20)
	open("list", firstPage+`"removed","kept"]`)
	s.click(".collection [name=Next]")
	s.click(`[aria-label="Remove 20"]`)
	save("list", firstPage+`"kept"]`)

	open("zset", `{"a":1,"b":"inf"}`)
	s.click("#add-element")
	s.fill(`[aria-label="Member 2"]`, "c")
	s.fill(`[aria-label="Score 2"]`, "1.5")
	save("zset", `[["a",1],["c",1.5],["b","inf"]]`)

	s.click("#new")
	s.fill("[name=key]", "tags")
	s.do(chromedp.SendKeys(chromedp.CSS("[name=collection]"), "S")) // Set follows String
	s.fill(`[aria-label="Member 0"]`, "mine")
	save("tags", `["mine"]`)
	request(http.MethodPut, n.key("tags")+"?type=set", `["theirs"]`)
	s.click("#save")
	s.see("#conflict pre", "theirs")
}
