package e2e

import (
	"path/filepath"
	"strings"

	"github.com/chromedp/chromedp"
)

// The parts of TestConsole about the display of strings and file uploads.

// readValuesOnAPhone checks that no label covers a value, and that no value scrolls sideways.
func readValuesOnAPhone(w workbench) {
	for key, value := range map[string]string{
		"binary": strings.Repeat("\x00\xff", 512),
		"prose":  strings.Repeat("word ", 100),
		"json":   `["` + strings.Repeat("x", 100) + `"]`,
	} {
		w.redis("SET", key, value)
		w.open(key)
		w.wait(`document.querySelector(".kind").getBoundingClientRect().bottom <= document.querySelector("#value textarea").getBoundingClientRect().top`)
		w.wait(`(area => area.scrollWidth <= area.clientWidth)(document.querySelector("#value textarea"))`)
	}
}

// upload chooses a file in the file input within an element, and waits until the page has read it.
func (w workbench) upload(within, name, contents string) {
	w.t.Helper()
	path := filepath.Join(w.t.TempDir(), name)
	write(w.t, path, contents)
	w.do(chromedp.SetUploadFiles(chromedp.CSS(within+" [type=file]"), []string{path}))
	w.see(within, name)
}

// wantUnsaved checks that closing the open key needs a confirmation, and declines it.
func (w workbench) wantUnsaved() {
	w.t.Helper()
	w.eval(`location.hash = "#"`)
	w.see("#question[open] p", "unsaved changes")
	w.press("#question-no")
	w.wait(`location.hash.length > 1`)
}

func uploadValues(w workbench) {
	const binary = "\x00\xff\r\n"
	w.eval(`location.hash = "#new"`)
	w.fill("[name=key]", "uploaded")
	w.upload("#entry", "report.pdf", binary)
	w.wait(`document.querySelector("#save").textContent === "Create"`)
	w.wantUnsaved()
	w.press("#save")
	w.see("#said", "Created")
	w.want(binary, "GET", "uploaded")

	// A replacement keeps the TTL, and does not overwrite a concurrent change unasked.
	w.redis("EXPIRE", "uploaded", 5*3600)
	w.open("uploaded")
	w.see("[name=type]", "application/pdf")
	w.upload("#entry", strings.Repeat("long", 30)+markup, "mine")
	w.see("[name=type]", "application/octet-stream")
	w.fits()
	w.count("main img", 0)
	w.redis("SET", "uploaded", "theirs", "KEEPTTL")
	w.press("#save")
	w.see("#conflict pre", "theirs")
	w.press("#conflict button")
	w.see("#said", "Saved")
	w.want("mine", "GET", "uploaded")
	w.see("#facts", "expires in 5 h")

	w.upload("#entry", "oversized", strings.Repeat("x", 2<<20+1))
	w.press("#save")
	w.see("#said.wrong", "too large")
	w.want("mine", "GET", "uploaded")

	w.upload("#entry", "empty", "")
	w.press("#save")
	w.see("#said", "Saved")
	w.want("0", "STRLEN", "uploaded")

	// A directory can be chosen, but not read.
	w.do(chromedp.SetUploadFiles(chromedp.CSS("#entry [type=file]"), []string{w.t.TempDir()}))
	w.see("#said.wrong", "could not be read")
}

func uploadElement(w workbench) {
	old, replacement := strings.Repeat("\xff", 70_000), strings.Repeat("\x00\xfe", 40_000)
	w.redis("HSET", "photos", "ada", old)
	w.open("photos")
	w.press(labelled("Edit ada"))
	w.upload(".element", strings.Repeat("long", 30)+markup, replacement)
	w.fits()
	w.wantUnsaved()
	w.submit("Saved.")
	w.want(replacement, "HGET", "photos", "ada")
}
