// Package byterange prepares the Range header of a request for http.ServeContent, so that the response follows
// RFC 9110, section 14.
package byterange

import (
	"net/http"
	"strconv"
	"strings"
)

// Normalize rewrites the Range in h for content of the given size. It removes a range of an unknown unit, which must
// be ignored. A suffix of no bytes, for which ServeContent would send a malformed Content-Range, becomes a range
// past the end.
func Normalize(h http.Header, size int) {
	list, isBytes := strings.CutPrefix(h.Get("Range"), "bytes=")
	if !isBytes {
		h.Del("Range")
		return
	}
	ranges := strings.Split(list, ",")
	for i, one := range ranges {
		suffix, isSuffix := strings.CutPrefix(strings.TrimSpace(one), "-")
		length, err := strconv.ParseUint(strings.TrimPrefix(strings.TrimSpace(suffix), "+"), 10, 64)
		if isSuffix && err == nil && min(length, uint64(size)) == 0 {
			ranges[i] = strconv.Itoa(size) + "-"
		}
	}
	h.Set("Range", "bytes="+strings.Join(ranges, ","))
}
