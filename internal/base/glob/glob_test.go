package glob

import (
	"bytes"
	"testing"
)

// Rights and listings go by what a pattern begins with, so it matches nothing else.
func FuzzPatterns(f *testing.F) {
	f.Add([]byte(`a\*[^b-d]?*x`), []byte("a*eeex"))
	f.Fuzz(func(t *testing.T, pattern, text []byte) {
		if Match(pattern, text) && !bytes.HasPrefix(text, Prefix(pattern)) {
			t.Errorf("%q matches %q, and is said to begin with %q", pattern, text, Prefix(pattern))
		}
	})
}
