// Package console embeds ThunderDB's web console, and serves its static files through [Handler]. The package does
// not depend on the node: the page gets all its data from the HTTP API at the address that served it.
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

	"github.com/thunderdb/thunderdb/internal/network/byterange"
)

//go:embed index.html *.js style.css icon.svg
var files embed.FS

// policy is the Content-Security-Policy. It allows only same-origin resources, and forbids inline scripts and
// parsing strings as HTML. It must be strict, because stored values share the console's origin.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' blob:; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// hello is the plain-text response to GET / for clients such as curl.
const hello = `This is a ThunderDB node. In a browser, this address shows its console.

  curl -X PUT -H 'Content-Type: text/plain' -d 'good morning' %[1]s/v1/kv/greeting
  curl %[1]s/v1/kv/greeting
  curl %[1]s/v1/cluster
`

// file is an embedded file with its Content-Type and ETag.
type file struct {
	body       []byte
	kind, etag string
}

// Handler serves the console at / and its assets under /console/. A client that does not ask for HTML gets a
// short usage text at /. The caller must add the header "X-Content-Type-Options: nosniff", as package httpapi
// does for every response.
func Handler() http.Handler {
	// Do not rely on the system's MIME table. It may be wrong, and browsers reject scripts with the wrong type.
	kinds := map[string]string{
		".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8",
		".svg": "image/svg+xml",
	}
	served := map[string]file{}
	entries, _ := files.ReadDir(".") // Reading embedded files cannot fail.
	for _, entry := range entries {
		body, _ := files.ReadFile(entry.Name())
		served["/console/"+entry.Name()] = file{body, kinds[path.Ext(entry.Name())], fmt.Sprintf(`"%x"`, sha256.Sum256(body))}
	}
	page := served["/console/index.html"]
	delete(served, "/console/index.html") // Its relative links work only from /.
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		found, ok := served[r.URL.Path]
		if r.URL.Path == "/" {
			w.Header().Set("Vary", "Accept")
			if !strings.Contains(r.Header.Get("Accept"), "text/html") {
				w.Header().Set("Content-Type", "text/plain; charset=utf-8")
				_, _ = fmt.Fprintf(w, hello, r.Host)
				return
			}
			found = page
			ok = true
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
		byterange.Normalize(r.Header, len(found.body))
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(found.body))
	})
}
