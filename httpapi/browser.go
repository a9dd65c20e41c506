package httpapi

import (
	"net/http"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/validate"
)

// A page on the web can have a browser send requests to nodes that only the browser's machine
// reaches. So a page must not
//
//   - change anything: see http.CrossOriginProtection. What it reads across origins, the
//     browser keeps from it.
//   - load a value as one of its own scripts, style sheets or images, which would tell it what
//     the value holds.
//   - have its own name lead to a node, by DNS rebinding, and so be of one origin with it.
//     Then the name is in Host.
//   - be stored as a value, and run on the node's origin when somebody opens that.

// sandbox are the header lines by which a browser runs nothing of a value, and gives it to no
// page of another origin.
var sandbox = []byte("Content-Security-Policy: sandbox\r\nCross-Origin-Resource-Policy: same-origin\r\n")

// isProxiedConsole reports whether a request is from the console behind a proxy that replaced
// Host. Over plain HTTP, browsers send no Sec-Fetch-Site to show that. Another origin cannot set
// the console's header without a CORS preflight, which a node never grants, and the origin must
// pass the DNS rebinding check in place of Host.
func (s *Server) isProxiedConsole(r *http.Request) bool {
	host, plainHTTP := strings.CutPrefix(r.Header.Get("Origin"), "http://")
	return plainHTTP && r.Header[requestConsole] != nil && r.Header["Sec-Fetch-Site"] == nil && (s.known == nil || s.known(host))
}

// checkBrowser returns an error for a request that a page of another origin may have made.
func (s *Server) checkBrowser(to *route, r *http.Request) error {
	if s.origins.Check(r) != nil && !s.isProxiedConsole(r) {
		return validate.Errorf(client.ErrCrossOrigin,
			"writes from other origins are not allowed (Origin %q, Host %q); behind a proxy, forward the Host header "+
				"and start the node with --token or --allow-host", r.Header.Get("Origin"), r.Host)
	}
	if s.known == nil || to.public || s.known(r.Host) {
		return nil
	}
	return validate.Errorf(client.ErrUnknownHost,
		"%q is not an allowed host; use an IP address, or start the node with --allow-host or --token", r.Host)
}
