package jsonvalue

import (
	"bytes"
	"errors"
	"strconv"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/internal/base/charset"
)

var (
	// ErrNotUTF8 is returned for JSON that is not UTF-8.
	ErrNotUTF8   = errors.New("the JSON is not UTF-8")
	errSurrogate = errors.New("the JSON has an unpaired UTF-16 surrogate")
)

// CheckText returns doc without its byte order mark. It returns an error for invalid UTF-8 and unpaired
// surrogates, which encoding/json would silently replace with U+FFFD.
func CheckText(doc []byte) ([]byte, error) {
	doc = bytes.TrimPrefix(doc, []byte(charset.Mark))
	return doc, checkJSONText(doc)
}

func checkJSONText(doc []byte) error {
	if !utf8.Valid(doc) {
		return ErrNotUTF8
	}
	for {
		i := bytes.IndexByte(doc, '\\')
		if i < 0 || i+1 == len(doc) {
			return nil
		}
		doc = doc[i+1:]
		if doc[0] != 'u' {
			doc = doc[1:] // Skip the escaped character, which may itself be a backslash.
			continue
		}
		_, n, err := CutUnicodeEscape(doc)
		if err != nil {
			return err
		}
		doc = doc[n:]
	}
}

// CutUnicodeEscape decodes an escape that follows a backslash, such as u0041 or ud83d\ude00, and returns its length.
func CutUnicodeEscape(doc []byte) (char rune, n int, err error) {
	high, ok := cutHex(doc)
	if !ok {
		return 0, 0, errors.New(`the JSON has a bad \u escape`)
	}
	if high < 0xd800 || high > 0xdfff {
		return high, 5, nil
	}
	if len(doc) > 6 && doc[5] == '\\' {
		if low, ok := cutHex(doc[6:]); ok && high < 0xdc00 && 0xdc00 <= low && low <= 0xdfff {
			return (high-0xd800)<<10 | (low - 0xdc00) + 0x10000, 11, nil
		}
	}
	return 0, 0, errSurrogate
}

// cutHex parses an escape such as u0041 at the start of doc, and returns its UTF-16 code unit.
func cutHex(doc []byte) (rune, bool) {
	if len(doc) < 5 || doc[0] != 'u' {
		return 0, false
	}
	n, err := strconv.ParseUint(string(doc[1:5]), 16, 16)
	return rune(n), err == nil
}

// TextOrBytes returns the values for a pair of JSON members such as key and key_b64. It returns data as the
// string if it is text (see [IsText]), and as the byte slice otherwise. The other result is nil.
func TextOrBytes(data []byte) (*string, []byte) {
	if IsText(data) {
		return new(string(data)), nil
	}
	return nil, data
}
