package e2e

import (
	"net/url"
	"testing"

	"github.com/chromedp/chromedp"
)

func TestConsoleNamesWhatItDeletes(t *testing.T) {
	t.Parallel()
	if ranInPrivateNetwork(t) {
		return
	}
	w, n := newWorkbench(t)
	w.redis("MSET", "user/1", "", "user/2:mail", "", "users", "", markup+"\xff", "")
	w.redis("SELECT", 2)
	w.redis("MSET", "user/1", "", "user/2", "")
	for fragment, want := range map[string]string{
		"?prefix=user/":   "Delete 2 keys in the folder user/ and its subfolders?",
		"?prefix=user/2:": "Delete 1 key in the folder user/2: and its subfolders?",
		"?prefix=user":    "Delete 3 keys starting with user?",
		"?match=*mail":    "Delete 1 key matching the pattern *mail?",
		"?start=user/2":   "Delete 2 keys from the key user/2?",
		"?end=user/2":     "Delete 2 keys before the key user/2?",

		"2/?prefix=us&match=*1&start=a&end=z":      "Delete 1 key starting with us, matching the pattern *1, from the key a, before the key z, in database 2?",
		"?prefix=" + url.PathEscape(markup+"\xff"): "Delete 1 key starting with " + markup + `\xff?`,
	} {
		w.do(chromedp.Navigate("about:blank"), chromedp.Navigate(n.url("/#"+fragment)))
		w.press("#delete-range")
		w.wantTexts("#question[open] p", want)
		w.count("#question img", 0)
	}

	// The question about database 0 names no database, so it must not appear in front of another.
	w.do(chromedp.Navigate("about:blank"), chromedp.Navigate(n.url("/#?prefix=user/")))
	w.wantRows("1", "2:")
	w.eval(`window.fetch = (real => async (path, options) => {
		if (options.method === "DELETE") await new Promise(resolve => window.proceed = resolve);
		return real(path, options);
	})(fetch)`)
	w.press("#delete-range")
	w.wait(`"proceed" in window`)
	w.eval(`location.hash = "#2/?prefix=user/"`)
	w.wantRows("1", "2")
	w.eval(`proceed()`)
	w.wait(`!document.querySelector("#delete-range").disabled`)
	w.count("#question[open]", 0)
}
