package httpapi

import (
	"net/http"

	"github.com/thunderdb/thunderdb/internal/network/httpconn"
)

// checkFraming prevents request smuggling (RFC 9112, section 6.1). It rejects a request whose body length is
// ambiguous, because it has Transfer-Encoding together with Content-Length or in HTTP/1.0. net/http ignores one
// of these headers, but a proxy may have used it, and would then disagree on where the next request starts. So
// the connection is closed as well, even if the ambiguity merely cannot be ruled out.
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
