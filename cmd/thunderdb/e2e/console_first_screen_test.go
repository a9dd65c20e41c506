package e2e

import (
	"testing"

	"github.com/chromedp/chromedp"
)

func TestConsoleFirstScreenHasStoresLinksAndKeys(t *testing.T) {
	t.Parallel()
	if ranInPrivateNetwork(t) {
		return
	}
	s := &screen{t, newTab(t)}
	nodes := durable(t, 3)
	nodes[0].args = append(nodes[0].args, "--console-advertise", "localhost")
	nodes[1].args = append(nodes[1].args, "--console-advertise", ":18081")
	for _, n := range nodes {
		n.start()
	}
	awaitMembers(t, nodes, 3)
	putText(t, nodes[0], "greeting", "hello")

	s.do(chromedp.EmulateViewport(1280, 900), chromedp.Navigate(nodes[0].url("/")))
	s.see("#why", "fully replicated")
	s.see("#members", nodes[2].ip+":8080")
	s.see("#members", "disk store")
	s.count("#members a", 2)
	s.count(`#members a[href="http://localhost:8080/"]`, 1)
	s.count(`#members a[href="http://`+nodes[0].ip+`:18081/"]`, 1)
	s.see("#list", "greeting")
	s.wantUncovered("#pattern, #list a")

	s.do(chromedp.EmulateViewport(360, 740))
	s.wantUncovered("#to-keys")
	s.click("#to-keys")
	s.wantUncovered("#pattern, #list a")
	s.fits()
}
