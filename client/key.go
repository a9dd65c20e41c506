package client

import (
	"net/url"
	"strings"
	"unicode/utf8"
)

// escapeKey encodes key as one path segment or query value. It leaves only the unreserved characters of RFC 3986,
// section 2.3. url.PathEscape would also leave "&" and "+", which have a meaning in a query.
func escapeKey(key string) string {
	if key == "." || key == ".." { // Proxies would resolve these as relative paths.
		return strings.Repeat("%2E", len(key))
	}
	return strings.ReplaceAll(url.QueryEscape(key), "+", "%20")
}

// encode returns text as a string if it is valid UTF-8, and otherwise as bytes, which JSON encodes in base64.
func encode(text string) (*string, []byte) {
	if utf8.ValidString(text) {
		return &text, nil
	}
	return nil, []byte(text)
}

// decode is the inverse of encode.
func decode(text *string, b64 []byte) string {
	if text != nil {
		return *text
	}
	return string(b64)
}
