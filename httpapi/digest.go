package httpapi

import (
	"crypto/md5"
	"encoding/base64"
	"net/http"
	"strings"
)

// requestMD5 is the canonical name of the header Content-MD5 (RFC 1864).
const requestMD5 = "Content-Md5"

// checkDigest returns an error if a request has a Content-MD5 that is not that of its body.
func checkDigest(h http.Header, body []byte) error {
	digests := h[requestMD5]
	if len(digests) == 0 {
		return nil
	}
	sum := md5.Sum(body)
	actual := base64.StdEncoding.EncodeToString(sum[:])
	for _, given := range digests {
		if strings.TrimRight(given, "=") != strings.TrimRight(actual, "=") {
			return invalid("Content-MD5 %.64q does not match the body, whose MD5 in base64 is %q; nothing was stored", given, actual)
		}
	}
	return nil
}
