package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/redis/go-redis/v9"
)

// newWorkbench starts one node and a browser with an empty tab.
func newWorkbench(t *testing.T) (workbench, *node) {
	t.Helper()
	n := newNodes(t, 1)[0]
	n.args = append(n.args, "--redis", n.ip+":6379")
	n.start()
	awaitMembers(t, []*node{n}, 1)
	pool := redis.NewClient(&redis.Options{Addr: n.ip + ":6379", Protocol: 2, ReadTimeout: -1})
	t.Cleanup(func() { pool.Close() })
	s := &screen{t, newTab(t)}
	s.do(chromedp.EmulateViewport(1280, 900))
	return workbench{s, pool, pool.Conn()}, n
}

func TestConsoleEditsKeepLineEnds(t *testing.T) {
	t.Parallel()
	if ranInPrivateNetwork(t) {
		return
	}
	w, n := newWorkbench(t)
	w.do(chromedp.Navigate(n.url("/")))
	w.see("#word", "OK")
	edit := strings.NewReplacer("first", "1\n2", "last", "3").Replace
	for _, c := range []struct{ name, stored, shown, saved string }{
		{"lf", "first\n↵\nlast", "first\n↵\nlast", "1\n2\n↵\n3"},
		{"crlf", "\r\nfirst\r\nlast\r\n", "\nfirst\nlast\n", "\r\n1\r\n2\r\n3\r\n"},
		{"cr", "first\rlast", "first\nlast", "1\r2\r3"},
		{"mixed", "first\r\na\nb\rc\r\r\nlast", "first↵\na\nb↵c↵↵\nlast", "1\n2\r\na\nb\rc\r\r\n3"},
		{"json", "[\r\n\t0, \"last\"]\r\n", "[\n\t0, \"last\"]\n", "[\r\n\t0, \"3\"]\r\n"},
		{"ambiguous", "↵\n\r", "e2 86 b5 0a 0d", "↵\n\r"},
	} {
		w.redis("SET", c.name, c.stored)
		w.open(c.name)
		w.see("#value textarea", c.shown)
		w.press("#save")
		w.see("#said", "Saved")
		w.want(c.stored, "GET", c.name)

		w.open(c.name)
		w.fill("#value textarea", edit(c.shown))
		w.press("#save")
		w.see("#said", "Saved")
		w.want(c.saved, "GET", c.name)

		w.redis("HSET", "hash", c.name, c.stored)
		w.open("hash")
		w.press(labelled("Edit " + c.name))
		w.see(labelled("Value"), c.shown)
		w.set("Value", edit(c.shown))
		w.click(labelled("Value in hexadecimal"))
		w.see(labelled("Value"), fmt.Sprintf("% x", c.saved))
		w.submit("Saved.")
		w.want(c.saved, "HGET", "hash", c.name)
	}
}
