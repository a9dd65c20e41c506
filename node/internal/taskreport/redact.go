package taskreport

import (
	"regexp"
	"strings"
	"unicode"
)

// maxRunes bounds the result of Redact, apart from the ellipsis.
const maxRunes = 400

var (
	// The closing quote may be missing, because peers truncate long errors.
	quoted      = regexp.MustCompile(`"(?:[^"\\]|\\.)*"?`)
	credentials = regexp.MustCompile(`://\S*@`)
)

// Redact makes the text of an error fit for the status, which clients can read without access to any key. It keeps
// the start of the first line, and removes quoted strings, which is how errors name keys, the credentials in URLs,
// and control characters.
func Redact(text string) string {
	text, _, _ = strings.Cut(text, "\n")
	text = quoted.ReplaceAllString(text, `"..."`)
	text = credentials.ReplaceAllString(text, "://")
	var out []rune
	for _, r := range text {
		if len(out) == maxRunes {
			return string(out) + "..."
		}
		if !unicode.IsPrint(r) {
			r = ' '
		}
		out = append(out, r)
	}
	return string(out)
}
