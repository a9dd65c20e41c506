// Package console is the page that a node shows to people: files for a browser, and how they are
// served. It knows nothing of the node. What the page shows it asks the API for, at the address
// that it came from.
//
// The page uses plain ES modules, so that building it needs no second toolchain.
package console

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"net/http"
	"path"
	"strings"
	"time"
)

//go:embed index.html *.js style.css icon.svg
var files embed.FS

// policy has a browser load nothing but these files, run no script that stands in the page, and
// refuse to turn any text into HTML. Values are of the same origin as the page.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' blob:; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// hello is for programs, which have no use for the page.
const hello = `This is a ThunderDB node. In a browser, this address shows its console.

  curl -X PUT -d 'good morning' %[1]s/v1/kv/greeting
  curl %[1]s/v1/kv/greeting
  curl %[1]s/v1/cluster
`

// file is one file as it is sent.
type file struct {
	body       []byte
	kind, etag string
}

// Handler returns what serves the page at / and its files in /console/. A program, which
// does not ask for HTML, gets a few lines of text at /. Whoever serves it has to add
// X-Content-Type-Options: nosniff, as the API does to all that it answers.
func Handler() http.Handler {
	// That of the machine may be wrong, and a browser runs no script of another type.
	kinds := map[string]string{
		".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8",
		".svg": "image/svg+xml",
	}
	served := map[string]file{}
	entries, _ := files.ReadDir(".") // what is embedded is there
	for _, entry := range entries {
		body, _ := files.ReadFile(entry.Name())
		served["/console/"+entry.Name()] = file{body, kinds[path.Ext(entry.Name())], fmt.Sprintf(`"%x"`, sha256.Sum256(body))}
	}
	page := served["/console/index.html"]
	delete(served, "/console/index.html") // its links are for /
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		found, ok := served[r.URL.Path]
		if r.URL.Path == "/" {
			w.Header().Set("Vary", "Accept")
			if !strings.Contains(r.Header.Get("Accept"), "text/html") {
				w.Header().Set("Content-Type", "text/plain; charset=utf-8")
				_, _ = fmt.Fprintf(w, hello, r.Host)
				return
			}
			found, ok = page, true
		}
		if !ok {
			http.NotFound(w, r)
			return
		}
		for name, value := range map[string]string{
			"Content-Security-Policy": policy, "Cross-Origin-Opener-Policy": "same-origin", "Cross-Origin-Resource-Policy": "same-origin",
			"Referrer-Policy": "no-referrer", "X-Frame-Options": "DENY", "Content-Type": found.kind, "ETag": found.etag,
		} {
			w.Header().Set(name, value)
		}
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(found.body))
	})
}
