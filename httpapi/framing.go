package httpapi

import (
	"net/http"

	"github.com/thunderdb/thunderdb/internal/network/httpconn"
)

// checkFraming refuses a request with two answers to where its body ends: a Content-Length beside
// Transfer-Encoding, or Transfer-Encoding in HTTP/1.0. net/http ignores one of them, and a proxy
// may have gone by that. Then what follows is no request of the proxy's (RFC 9112, section 6.1),
// so nothing may, nor where it is not known whether there are two.
func checkFraming(w http.ResponseWriter, r *http.Request) error {
	ignored := "Content-Length"
	fault := "Content-Length conflicts with Transfer-Encoding; send only one"
	switch {
	case !r.ProtoAtLeast(1, 1):
		ignored = "Transfer-Encoding"
		fault = "HTTP/1.0 has no Transfer-Encoding: send a Content-Length"
	case len(r.TransferEncoding) == 0:
		return nil
	}
	named, known := httpconn.Of(r).Names(ignored)
	if named || !known {
		w.Header()["Connection"] = []string{"close"}
	}
	if named {
		return invalid("%s", fault)
	}
	return nil
}
