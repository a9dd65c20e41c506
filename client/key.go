package client

import "unicode/utf8"

// escapeKey encodes key as one path segment. It percent-encodes every byte, including slashes, except the
// unreserved characters of RFC 3986, section 2.3. It also encodes the keys "." and "..", which proxies would
// otherwise resolve as relative paths.
func escapeKey(key string) string { return joinEscaped("", key) }

// joinEscaped returns prefix + escapeKey(key), with one allocation unless the key is long.
func joinEscaped(prefix, key string) string {
	const digits = "0123456789ABCDEF"
	dots := key == "." || key == ".."
	buf := make([]byte, 0, 256)
	buf = append(buf, prefix...)
	for i := range len(key) {
		if c := key[i]; unreserved(c) && !dots {
			buf = append(buf, c)
		} else {
			buf = append(buf, '%', digits[c>>4], digits[c&0xf])
		}
	}
	return string(buf)
}

func unreserved(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' ||
		c == '-' || c == '.' || c == '_' || c == '~'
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
