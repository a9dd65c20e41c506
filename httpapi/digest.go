package httpapi

import (
	"crypto/md5"
	"encoding/base64"
	"net/http"
	"slices"
	"strings"
)

// requestMD5 is the canonical name of the header Content-MD5 (RFC 1864).
const requestMD5 = "Content-Md5"

// checkDigest returns an error if a request, which has been read to its end, has a Content-MD5 that is not that of its
// body, or another digest in its trailer.
func checkDigest(r *http.Request, body []byte) error {
	if err := checkTrailer(r, requestMD5); err != nil {
		return err
	}
	digests := slices.Concat(r.Header[requestMD5], r.Trailer[requestMD5])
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

// checkTrailer returns an error if a request has declared or sent a trailer with any digest but the verified one.
func checkTrailer(r *http.Request, verified string) error {
	for _, name := range []string{requestMD5, "Content-Digest", "Repr-Digest", "Digest"} {
		if _, found := r.Trailer[name]; found && name != verified {
			return invalid("trailer %s: only Content-MD5 is verified, and not on %s; remove this trailer", name, bulkPath)
		}
	}
	return nil
}
