package records

import (
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

func TestExpiresMayHaveASpaceButNeedsAZone(t *testing.T) {
	t.Parallel()
	read := func(expires string) string {
		line := `{"key":"a","value":"1","expires":"` + expires + `"}`
		return parseAll(t, newService(64, 64), client.NDJSON, strings.NewReader(line))[0]
	}
	want := read("2030-01-02T03:04:05.5Z")
	for _, expires := range []string{
		"2030-01-02 03:04:05.5Z", "2030-01-02t03:04:05.5z", "2030-01-02 04:04:05.500+01:00", "2030-01-02 01:04:05.5-02",
		"2030-01-02 08:34:05.5 +0530", "2030-01-02 03:04:05.5 UTC",
	} {
		if got := read(expires); got != want {
			t.Errorf("%s: got %s, want %s", expires, got, want)
		}
	}
	for expires, want := range map[string]string{"2030-01-02 03:04:05": "no zone", "2030-01-02 03:04:05 CST": "RFC 3339"} {
		if got := read(expires); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want an error with %q", expires, got, want)
		}
	}
}
