package httpapi

import (
	"net/http"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/validate"
)

// Any web page can make a browser send requests to nodes that are reachable only from the browser's machine. The
// checks in this file prevent four attacks by such a page:
//
//   - Cross-origin writes, which http.CrossOriginProtection rejects. Requests for profiles count as writes. The
//     browser itself hides the responses to cross-origin reads. cors.go makes an exception for chosen origins.
//   - Loading a value as a script, style sheet or image, which would leak its contents.
//   - DNS rebinding, in which the page's host name resolves to a node so that both share an origin. The Host
//     header then contains that name.
//   - Stored cross-site scripting, in which the page is saved as a value and runs on the node's origin when a
//     user opens it.

// sandbox holds the header lines that stop a browser from running scripts in a value, and from exposing the value
// to pages of other origins.
var sandbox = []byte("Content-Security-Policy: sandbox\r\nCross-Origin-Resource-Policy: same-origin\r\n")

// isProxiedConsole reports whether a request is from the console behind a proxy that replaced
// Host. Over plain HTTP, browsers send no Sec-Fetch-Site to show that. Another origin cannot set
// the console's header without a CORS preflight, which a node grants only where that origin may write
// anyway, and the origin must pass the DNS rebinding check in place of Host.
func (s *Server) isProxiedConsole(r *http.Request) bool {
	host, plainHTTP := strings.CutPrefix(r.Header.Get("Origin"), "http://")
	return plainHTTP && r.Header[requestConsole] != nil && r.Header["Sec-Fetch-Site"] == nil && (s.known == nil || s.known(host))
}

// checkBrowser returns an error for a request that a page of another origin may have made.
func (s *Server) checkBrowser(to *route, r *http.Request) error {
	checked := r
	refused := "writes"
	if to.sameOrigin {
		checked = r.Clone(r.Context())
		checked.Method = http.MethodPost // The check passes every GET.
		refused = "requests for " + to.prefix
	}
	isRefused := s.origins.Check(checked) != nil && !to.cors.allows(r) && !s.isProxiedConsole(r)
	isRouteClosed := to.cors == nil && s.pages.allows(r) // The origin is allowed, but only on other routes.
	switch {
	case isRouteClosed && (isRefused || s.pages.isPreflight(r)):
		return validate.Errorf(client.ErrCrossOrigin,
			"--allow-origin does not open this route; a page of %q can use only /v1/kv/, /v1/keys, /v1/batch, /v1/txn and /v1/watch",
			r.Header.Get("Origin"))
	case isRefused:
		advice := "behind a proxy, forward the Host header and start the node with --token or --allow-host"
		if to.cors != nil {
			advice = "for a web page, list the origin in --allow-origin; " + advice
		}
		return validate.Errorf(client.ErrCrossOrigin,
			"%s from other origins are not allowed (Origin %q, Host %q); %s", refused, r.Header.Get("Origin"), r.Host, advice)
	}
	if s.known == nil || to.public || s.known(r.Host) {
		return nil
	}
	return validate.Errorf(client.ErrUnknownHost,
		"%q is not an allowed host; use an IP address, or start the node with --allow-host or --token", r.Host)
}
