package charset

import "testing"

func TestJSONIsEscapedAndRestored(t *testing.T) {
	t.Parallel()
	const (
		plain = `["Zoë😀\u0000","\\u00eb\\ë\"\u2028"]`
		ascii = `["Zo\u00eb\ud83d\ude00\u0000","\\u00eb\\\u00eb\"\u2028"]`
	)
	if got := AppendASCII(nil, []byte(plain)); string(got) != ascii {
		t.Errorf("escaped as %s", got)
	}
	if got := FromASCII([]byte(ascii)); string(got) != plain {
		t.Errorf("restored as %s", got)
	}
}
