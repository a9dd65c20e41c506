package e2e

import (
	"fmt"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// The parts of TestConsole about databases, the command line, diagnosis and limited tokens.

const (
	readerToken = "the-token-of-a-client-that-only-reads"
	shopToken   = "the-token-of-a-client-with-a-key-prefix"
	lastReply   = "#replies > :last-child > :last-child"
)

func searchDatabases(w workbench) {
	w.redis("SET", "user:1:name", "zero")
	w.redis("SELECT", 3)
	w.redis("MSET", "user:1:name", "three", "user:2:name", "", "user:2:mail", "")
	w.eval(`location.hash = "#"`)
	w.fill("#pattern", "user:?:n*")
	w.count("#list a", 1)
	w.redis("SELECT", 0)
	w.redis("SET", "user:9:name", "") // database 0 is live
	w.count("#list a", 2)

	w.redis("SELECT", 3)
	w.do(chromedp.SendKeys(chromedp.CSS("#database"), kb.ArrowDown+kb.ArrowDown+kb.ArrowDown))
	w.press(`#list a[href^="#3/key/user%3A1%3Aname?"]`)
	w.see("#value textarea", "three")
	w.fill("#value textarea", "edited")
	w.press("#save")
	w.see("#said", "Saved")
	w.want("edited", "GET", "user:1:name")
	w.do(chromedp.Reload())
	w.see("#value textarea", "edited")
	w.see("#database", "3")

	w.press("#entry header a")
	w.fill("#pattern", "*:name")
	w.count("#list a", 2)
	w.press("#delete-range")
	w.confirm("Delete 2 keys matching the pattern *:name, in database 3?")
	w.see("#range-status", "Deleted 2 keys")
	w.want("[user:2:mail]", "KEYS", "*")
	w.redis("SELECT", 0)
	w.want("zero", "GET", "user:1:name")
}

// enter types a line, and waits until it is echoed.
func (w workbench) enter(line string) {
	w.t.Helper()
	w.fill("#command", line+"\r")
	w.see("#replies > :last-child", "> "+line)
}

func (w workbench) run(line, reply string) {
	w.t.Helper()
	w.enter(line)
	w.see(lastReply, reply)
}

// useCommandLine starts in database 3, which has one key.
func useCommandLine(w workbench) {
	w.press("#commands summary")
	w.run("dbsize", "1")
	w.enter("flushdb")
	w.see("#question[open] p", "Deletes all keys of the selected database. Run it from database 3?")
	w.do(chromedp.KeyEvent("\r")) // a second Enter cancels
	w.see(lastReply, "(cancelled)")
	w.run("keys *", `1) "user:2:mail"`)
	w.enter("FLUSHDB")
	w.confirm("FLUSHDB")
	w.see(lastReply, "OK")
	w.run("keys *", "(empty)")
	w.run("select 16", "from 0 to 15")
	w.run("select 0", "OK")
	w.see("#database", "0")

	w.run(`rpush  args "a b" 'it\'s \n' "\xff\n\"" "" k"=v"`, "5")
	w.want("[a b it's \\n \xff\n\"  k=v]", "LRANGE", "args", 0, -1)
	w.run("lrange args 1 2", "1) \"it's \\\\n\"\n"+`2) "\xff\n\""`)
	w.run(`get "open`, "A quote is not closed")
	w.run(`get "a"b`, "not followed by a space")
	w.run("get args", "(error) WRONGTYPE")
	w.run("get nothing", "(nil)")
	w.run("incrby big 9007199254740993", "9007199254740993")
	w.run("hgetall hash", fmt.Sprintf("%q", markup))
	w.run("<img/src=x>", `"<img/src=x>" is not a supported`)

	w.run("set fresh 1", "OK")
	w.enter("set args 1")
	w.see("#question[open] p", "set args 1")
	w.do(chromedp.KeyEvent(kb.Escape))
	w.see(lastReply, "(cancelled)")
	w.want("list", "TYPE", "args")

	w.fill("#command", "draft")
	w.do(chromedp.KeyEvent(kb.ArrowUp + kb.ArrowUp))
	w.see("#command", "set fresh 1")
	w.do(chromedp.KeyEvent(kb.ArrowDown + kb.ArrowDown))
	w.see("#command", "draft")
}

func diagnose(w workbench) {
	w.see("#members", "executor")
	const name = "<img/src=x>"
	w.redis("CLIENT", "SETNAME", name)
	w.redis("CONFIG", "SET", "slowlog-log-slower-than", 0)
	w.redis("RPUSH", "slow", markup)
	w.press("#slowlog summary")
	w.see("#slowlog", "RPUSH slow "+markup)
	w.see("#slowlog", name)

	w.press("#top summary")
	w.see("#top", "executor, ")
	popped := make(chan error, 1)
	go func() { popped <- w.pool.BLPop(w.t.Context(), 0, "awaited"+markup).Err() }()
	w.see("#top .listing:last-child", "awaited"+markup) // after a refresh
	w.fits()
	w.press("#top .listing:last-child a")
	w.see("#entry", "Key awaited"+markup+" was not found")
	w.redis("RPUSH", "awaited"+markup, 1)
	if err := <-popped; err != nil {
		w.t.Error(err)
	}
}

func (w workbench) signIn(token string) {
	w.t.Helper()
	w.eval(`location.hash = "#"`)
	w.press("#forget-token")
	w.count("#ask-token[open]", 1)
	w.fill("#token", token+"\r")
	w.see("#word", "OK")
	w.press("#commands summary")
}

func useLimitedTokens(w workbench) {
	w.signIn(readerToken)
	w.redis("SET", "shop:other", 1)
	if history := w.eval(`sessionStorage.getItem("thunderdb-history")`); history != "null" {
		w.t.Errorf("the history outlives its token: %s", history)
	}
	w.fill("#pattern", "other")
	w.press("#wider")
	w.see("#list", "shop:other")
	w.count(".danger", 0)
	w.open("list")
	w.press(labelled("View 0"))
	w.see(labelled("Element")+"[readonly]", "head")
	w.count(`#save, .main, .danger, [name=add], [title=Remove]`, 0)
	w.run("llen list", "9")
	w.run("rpush list x", "lacks the write permission")

	w.redis("HSET", "shop:cart", "apples", 1)
	w.signIn(shopToken)
	w.wantRows("cart", "other")
	w.press("#crumbs a") // The root is the token's prefix.
	w.wait(`location.hash === "#?separator=%2F%3A"`)
	w.wantRows("cart", "other")
	w.fill("#pattern", "*cart")
	w.count("#list a", 1)
	w.press("#list a")
	w.edit("apples", "Value", "2")
	w.submit("Saved.")
	w.want("2", "HGET", "shop:cart", "apples")
	w.run("del list", "client shop may only")
	w.eval(`location.hash = "#key/list"`)
	w.see("#entry", "client shop may only")
}
