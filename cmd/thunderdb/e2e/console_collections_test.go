package e2e

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/chromedp/chromedp"
)

// The parts of TestConsole about collections and large values.

const (
	elementRows  = "#value .collection tbody"
	elementSaid  = "#value .said"
	staleElement = "Another client has changed, moved or removed this element"
)

func labelled(label string) string { return fmt.Sprintf("#entry [aria-label=%q]", label) }

// edit opens an element's form and replaces the text of one field.
func (w workbench) edit(element, field, text string) {
	w.t.Helper()
	w.press(labelled("Edit " + element))
	w.set(field, text)
}

// set replaces the text of a field of the open key, which is named by its label.
func (w workbench) set(label, text string) {
	w.t.Helper()
	w.fill(chromedp.CSS(labelled(label)), text)
}

// submit saves an element's form. After a refusal it closes the form.
func (w workbench) submit(outcome string) {
	w.t.Helper()
	w.press(".element .main")
	w.see(elementSaid, outcome)
	if !strings.HasSuffix(outcome, "ed.") {
		w.press(".element [name=cancel]")
	}
}

func (w workbench) remove(element, outcome string) {
	w.t.Helper()
	w.press(labelled("Remove " + element))
	w.confirm("Remove " + element)
	w.see(elementSaid, outcome)
}

func (w workbench) search(text string) {
	w.t.Helper()
	w.fill("#value [type=search]", text+"\r")
}

// load runs a command in a script for each i from 0 to n-1. arguments is Lua.
func (w workbench) load(n int, command, key, arguments string) {
	w.t.Helper()
	w.redis("EVAL", fmt.Sprintf("for i = 0, %d do redis.call(%q, KEYS[1], %s) end", n-1, command, arguments), 1, key)
}

func editHash(w workbench) {
	w.redis("HSET", "hash", markup, markup, "name", "old", "\xff", "a\x00\nb", "json", `{"id":9007199254740993}`)
	w.redis("HEXPIRE", "hash", 3600, "FIELDS", 1, "name")
	expires := w.redis("HPEXPIRETIME", "hash", "FIELDS", 1, "name")
	w.open("hash")
	w.see(elementRows, markup)

	w.edit("name", "Value", "mine")
	w.redis("HSET", "hash", "unrelated", "kept")
	w.submit("Saved.")
	w.want("[mine kept]", "HMGET", "hash", "name", "unrelated")
	w.want(expires, "HPEXPIRETIME", "hash", "FIELDS", 1, "name")

	w.edit("name", "Value", "lost")
	w.redis("HSET", "hash", "name", "theirs")
	w.submit(staleElement)
	w.see(elementRows, "theirs")
	w.redis("HSET", "hash", "name", "again")
	w.remove("name", staleElement)
	w.want("again", "HGET", "hash", "name")
	w.remove("name", "Removed.")
	w.want("0", "HEXISTS", "hash", "name")

	w.press(`#entry [aria-label="Edit \\xff"]`)
	w.see(labelled("Value"), "61 00 0a 62")
	w.set("Value", "00 fe")
	w.submit("Saved.")
	w.want("\x00\xfe", "HGET", "hash", "\xff")

	w.press(labelled("Edit json"))
	w.see(labelled("Value"), `"id": 9007199254740993`)
	w.submit("Saved.")
	w.want(`{"id":9007199254740993}`, "HGET", "hash", "json")

	w.press("[name=add]")
	w.set("Field", "json")
	w.submit("already exists")
	w.press("[name=add]")
	w.set("Field", "raw")
	w.click(labelled("Value in hexadecimal"))
	w.set("Value", "c3 28")
	w.submit("Added.")
	w.want("\xc3\x28", "HGET", "hash", "raw")
}

// wantFieldTTL checks that a field of the hash "codes" has at most some hours left, and more than one hour less.
func (w workbench) wantFieldTTL(field string, hours int) {
	w.t.Helper()
	ttl, _ := strconv.Atoi(strings.Trim(w.redis("HTTL", "codes", "FIELDS", 1, field), "[]"))
	if ttl <= (hours-1)*3600 || ttl > hours*3600 {
		w.t.Errorf("the TTL of %s is %d s, want %d hours", field, ttl, hours)
	}
}

func editFieldTTLs(w workbench) {
	const fieldTTL = "[name=field-ttl]"
	w.redis("HSETEX", "codes", "EX", 5*3600, "FIELDS", 1, "otp", 4711)
	w.open("codes")
	w.see(elementRows, "expires in 5 h")
	if placeholder := w.eval(`document.querySelector("[name=ttl]").placeholder`); strings.Contains(placeholder, "never") {
		w.t.Errorf("the TTL of a hash whose fields expire is shown as %q", placeholder)
	}

	w.press(labelled("Edit otp"))
	w.wait(`/^(5h|4h5)/.test(document.querySelector("[name=field-ttl]").value)`)
	w.fill(fieldTTL, "soon")
	w.press(".element .main")
	w.see(elementSaid, "Enter a TTL above zero")
	w.fill(fieldTTL, "9h")
	w.submit("Saved.")
	w.see(elementRows, "expires in 9 h")
	w.wantFieldTTL("otp", 9)

	// A concurrent change of the TTL conflicts only with an edit of the TTL.
	w.press(labelled("Edit otp"))
	w.fill(fieldTTL, "2h")
	w.redis("HEXPIRE", "codes", 7*3600, "FIELDS", 1, "otp")
	w.submit(staleElement)
	w.wantFieldTTL("otp", 7)
	w.edit("otp", "Value", "4712")
	w.redis("HEXPIRE", "codes", 6*3600, "FIELDS", 1, "otp")
	w.submit("Saved.")
	w.wantFieldTTL("otp", 6)

	w.press(labelled("Edit otp"))
	w.fill(fieldTTL, "")
	w.submit("Saved.")
	w.want("[-1]", "HTTL", "codes", "FIELDS", 1, "otp")
	w.count(elementRows+" small", 0)

	for _, outcome := range []string{"Added.", "already exists"} {
		w.press("[name=add]")
		w.set("Field", "pin")
		w.fill(fieldTTL, "3h")
		w.submit(outcome)
	}
	w.wantFieldTTL("pin", 3)

	w.fill("[name=ttl]", "1d")
	w.press("#save")
	w.see("#said", "The TTL is set")
	w.fill("[name=ttl]", "")
	w.press("#save")
	w.see("#said", "Its fields keep their own")

	// The time left counts down without a new page.
	w.eval(`(window.realNow = Date.now, Date.now = () => realNow() + 4 * 3600e3)`)
	w.see(elementRows, "has expired")
	w.eval(`Date.now = realNow`)
}

func editList(w workbench) {
	w.redis("RPUSH", "list", "a", "b", "c", "d", "e")
	w.open("list")
	w.edit("2", "Element", "C")
	w.redis("LPUSH", "list", "first")
	w.submit("Saved.")
	w.want("[first a b C d e]", "LRANGE", "list", 0, -1)

	w.redis("RPUSH", "list", "b")
	w.remove("2", "Removed.")
	w.want("[first a C d e b]", "LRANGE", "list", 0, -1)

	// The length is the same, and index 1 has an equal element with other neighbors.
	w.edit("1", "Element", "wrong")
	w.redis("LTRIM", "list", 0, 3)
	w.redis("LPUSH", "list", "a", "z")
	w.submit(staleElement)
	w.want("[z a first a C d]", "LRANGE", "list", 0, -1)

	// Either of two equal elements could be meant.
	w.edit("3", "Element", "wrong")
	w.redis("LPUSH", "list", "y", "x")
	w.submit(staleElement)

	w.press("[name=add]")
	w.set("Element", "head")
	w.do(chromedp.SendKeys(chromedp.CSS(".element select"), "h"))
	w.submit("Added.")
	w.want("[head x y z a first a C d]", "LRANGE", "list", 0, -1)
}

func editSets(w workbench) {
	w.redis("SADD", "set", "only")
	w.redis("EXPIRE", "set", 3600)
	expires := w.redis("PEXPIRETIME", "set")
	w.open("set")
	w.edit("only", "Member", "renamed")
	w.submit("Saved.")
	w.want("[renamed]", "SMEMBERS", "set")
	w.want(expires, "PEXPIRETIME", "set")
	w.edit("renamed", "Member", "resurrected")
	w.redis("DEL", "set")
	w.submit(staleElement)
	w.want("0", "EXISTS", "set")

	w.redis("ZADD", "zset", 0.1, "a", 2, "b", "inf", "c")
	w.open("zset")
	w.edit("0", "Member", "b")
	w.submit("already exists")
	w.edit("0", "Member", "A")
	w.fill("[name=score]", "many")
	w.press(".element .main")
	w.see(elementSaid, "not a valid float")
	w.fill("[name=score]", "3.5")
	w.submit("Saved.")
	w.redis("ZINCRBY", "zset", 1, "b")
	w.remove("0", staleElement)
	w.search("c")
	w.remove("c", "Removed.")
	w.want("[b 3 A 3.5]", "ZRANGE", "zset", 0, -1, "WITHSCORES")
}

func pageThroughLargeCollections(w workbench) {
	w.load(5000, "RPUSH", "queue", `string.rep("x", 260) .. string.format("job-%06d", i)`)
	w.open("queue")
	w.see("#value h4", "List · 5,000")
	w.count(elementRows+" tr", 25)
	w.press("[name=next]")
	w.see(elementRows+" tr", "job-000025")
	w.press("[name=back]")
	w.see(elementRows+" tr", "job-000000")
	w.search("job-004321")
	w.remove("4321", "Removed.")
	w.see("#value .actions", "No matches")
	w.want("4999", "LLEN", "queue")
	w.fill("#value .start", "-1")
	w.search("")
	w.see(elementRows+" tr", "job-004999")
	w.count("[name=next]", 0)

	w.fill("[name=ttl]", "soon")
	w.press("#save")
	w.see("#said", "Enter a TTL above zero")
	w.fill("[name=ttl]", "1d2h")
	w.press("#save")
	w.see("#said", "The TTL is set")
	if ttl, _ := strconv.Atoi(w.redis("TTL", "queue")); ttl <= 25*3600 || ttl > 26*3600 {
		w.t.Errorf("the TTL is %d s, want 26 hours", ttl)
	}
	w.fill("[name=ttl]", "")
	w.press("#save")
	w.see("#said", "no longer expires")
	w.want("-1", "TTL", "queue")
	w.press("#entry .danger")
	w.redis("RPUSH", "queue", "late")
	w.confirm("Delete queue?")
	w.see("#entry", "Deleted")
	w.want("0", "EXISTS", "queue")

	// The 111 matches span two batches, and their pages start in the middle of one.
	w.load(3000, "HSET", "wide", `"field-" .. i, i`)
	w.redis("HEXPIRE", "wide", 5*3600, "FIELDS", 2, "field-1200", "field-1299")
	w.open("wide")
	w.search("field-12*")
	w.wait(`[...document.querySelectorAll("#value tbody td:first-child")].filter(td => td.innerText.startsWith("field-12")).length === 25`)
	seen := map[string]int{}
	var expiring []string
	for page := 1; page <= 5; page++ {
		w.see("#value .actions", fmt.Sprint("Page ", page))
		for field := range strings.SplitSeq(w.eval(`[...document.querySelectorAll("#value tbody td:first-child")].map(td => td.innerText)`), ",") {
			seen[field]++
		}
		expiring = append(expiring, strings.Fields(w.eval(`[...document.querySelectorAll("#value tbody tr:has(small)")].map(tr => tr.firstChild.innerText).join(" ")`))...)
		if page < 5 {
			w.press("[name=next]")
		}
	}
	w.count("[name=next]", 0)
	w.count(elementRows+" tr", 11)
	if len(seen) != 111 {
		w.t.Errorf("the pages have %d different fields, want 111", len(seen))
	}
	slices.Sort(expiring)
	if want := []string{"field-1200", "field-1299"}; !slices.Equal(expiring, want) {
		w.t.Errorf("the fields with a TTL are %q, want %q", expiring, want)
	}
}

// download presses a button, and checks the file that the page offers.
func (w workbench) download(button, want string) {
	w.t.Helper()
	w.eval(`(window.offered = null, URL.createObjectURL = blob => (window.offered = blob, "blob:"), HTMLAnchorElement.prototype.click = () => {})`)
	w.press(button)
	w.wait(`window.offered !== null`)
	got := w.eval(`[...new Uint8Array(await crypto.subtle.digest("SHA-256", await offered.arrayBuffer()))].map(b => b.toString(16).padStart(2, "0")).join("")`)
	if got != fmt.Sprintf("%x", sha256.Sum256([]byte(want))) {
		w.t.Errorf("%s offers other bytes than the %d that are stored", button, len(want))
	}
}

func handleLargeValues(w workbench) {
	huge, long := strings.Repeat("\xff\x00large", 200_000), "x"+strings.Repeat("é", 3000)
	w.redis("SET", "blob", huge)
	w.open("blob")
	w.see("#value", "too large to show")
	w.download("#entry > .actions button:not([class])", huge)
	w.press("#entry .danger")
	w.confirm("Delete blob?")
	w.see("#entry", "Deleted")
	w.want("0", "EXISTS", "blob")

	// Batches have four such elements, and a page ends with the batch that passes 16 MiB.
	for i := range 21 {
		w.redis("RPUSH", "heavy", fmt.Sprint("no-", i, strings.Repeat("x", 900_000)))
	}
	w.open("heavy")
	w.count(elementRows+" tr", 20)
	w.press("[name=next]")
	w.see(elementRows+" tr", "no-20xxx")
	w.redis("DEL", "heavy")

	w.redis("ZADD", "blobs", 1, huge, 2, long)
	w.open("blobs")
	w.see(elementRows, "1.3 MiB")
	w.see(elementRows, "xééé") // not cut within a character
	w.press(labelled("Edit 1"))
	w.see(labelled("Member"), long)
	w.press(labelled("Edit 0"))
	w.see(".element", "too large to show")
	w.download(".element button", huge)
	w.fill("[name=score]", "3")
	w.submit("Saved.")
	w.want("3", "ZSCORE", "blobs", huge)
	w.remove("1", "Removed.")
	w.want("["+long+"]", "ZRANGE", "blobs", 0, -1)
}

func createCollections(w workbench) {
	w.eval(`location.hash = "#new"`)
	w.fill("[name=key]", "hash")
	w.fill("[name=ttl]", "1h")
	w.do(chromedp.SendKeys(chromedp.CSS("[name=collection]"), "L"))
	w.set("Element", "mine")
	w.press("#save")
	w.see("#said", "This key already exists")
	w.fill("[name=key]", "created")
	w.press("#save")
	w.see("#said", "Created.")
	w.see("#facts", "expires in")
	w.see(elementRows, "mine")
	w.want("[mine]", "LRANGE", "created", 0, -1)
}

func inspectStream(w workbench) {
	w.load(60, "XADD", "stream", `(i + 1) .. "-0", "order", "no-" .. (i + 1)`)
	w.redis("XGROUP", "CREATE", "stream", markup, 0)
	w.redis("XREADGROUP", "GROUP", markup, "worker\xff", "COUNT", 30, "STREAMS", "stream", ">")
	w.open("stream")
	w.see(elementRows+" tr", "order: no-60")
	w.press("[name=next]")
	w.see(elementRows+" tr", "order: no-35")
	w.see(`#groups [data-name="Lag"]`, "30")
	w.see("#groups bdi", markup)
	w.press("#groups button")
	w.see("#consumers", `worker\xff`)
	w.see("#pending h4", "Pending entries · 30")
	w.press("#pending [name=next]")
	w.press(labelled("Acknowledge 26-0"))
	w.confirm("Acknowledge 26-0")
	w.see(`#groups [data-name="Pending"]`, "29")
	w.want("[]", "XPENDING", "stream", markup, "26-0", "26-0", 1)

	w.press("[name=add]")
	w.fill("[name=id]", "61")
	w.set("Field", "note")
	w.set("Value", markup)
	w.submit("Added.")
	w.see(`#groups [data-name="Lag"]`, "31")
	w.search("onerror")
	w.see(elementRows, "note: "+markup)
	w.remove("61-0", "Removed.")
	w.want("60", "XLEN", "stream")
}
