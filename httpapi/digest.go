package httpapi

import (
	"crypto/md5"
	"encoding/base64"
	"hash"
	"io"
	"net/http"
	"slices"
	"strings"
)

// requestMD5 is the canonical name of the header Content-MD5 (RFC 1864).
const requestMD5 = "Content-Md5"

// checkDigest returns an error if a request, which has been read to its end, has a Content-MD5 in its header or trailer
// that is not that of its body.
func checkDigest(r *http.Request, body []byte) error {
	digests := slices.Concat(r.Header[requestMD5], r.Trailer[requestMD5])
	if len(digests) == 0 {
		return nil
	}
	sum := md5.Sum(body)
	return matchDigests(digests, sum[:], "nothing was stored")
}

func matchDigests(digests []string, sum []byte, outcome string) error {
	actual := base64.StdEncoding.EncodeToString(sum)
	for _, given := range digests {
		if strings.TrimRight(given, "=") != strings.TrimRight(actual, "=") {
			return invalid("Content-MD5 %.64q does not match the body, whose MD5 in base64 is %q; %s", given, actual, outcome)
		}
	}
	return nil
}

// streamDigest verifies the trailer of a body that is processed while it arrives.
type streamDigest struct {
	sum hash.Hash // nil unless the request has declared that trailer
}

// wrap returns the body of r, which must be read to its end before check is called.
func (d *streamDigest) wrap(r *http.Request) io.Reader {
	if _, isDeclared := r.Trailer[requestMD5]; !isDeclared {
		return r.Body
	}
	d.sum = md5.New()
	return io.TeeReader(r.Body, d.sum)
}

func (d *streamDigest) check(r *http.Request) error {
	digests := r.Trailer[requestMD5]
	if d.sum != nil {
		return matchDigests(digests, d.sum.Sum(nil), "any records that were stored may be damaged, so import them again")
	}
	if len(digests) > 0 {
		return invalid("the trailer Content-MD5 was not verified, although the records were stored; declare it in the header Trailer")
	}
	return nil
}
