package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service"
)

func TestParseTags(t *testing.T) {
	t.Parallel()
	const a, b = `"0190000000010000-0000000000000007"`, `"0190000000020000-0000000000000007"`
	for list, want := range map[string]struct {
		strong, weak int // the number of versions found; -1 for an error, -2 for the wildcard
	}{
		a: {1, 1}, a + ", " + b: {2, 2}, a + "," + b + ",": {2, 2}, ",, " + a: {1, 1}, "W/" + a: {0, 1},
		"W/" + a + ", " + b: {1, 2}, "*": {-2, -2}, " * ": {-2, -2}, `"x"`: {0, 0}, `""`: {0, 0}, `"*"`: {0, 0},
		strings.ToUpper(a): {1, 1}, `"a,b", ` + a: {1, 1},
		"": {-1, -1}, ",": {-1, -1}, "x": {-1, -1}, `"x`: {-1, -1}, "w/" + a: {-1, -1}, a + b: {-1, -1},
		"*, " + a: {-1, -1}, a + ", *": {-1, -1}, `"a b"`: {-1, -1}, strings.Trim(a, `"`): {-1, -1},
	} {
		for _, strong := range []bool{true, false} {
			versions, anyVersion, err := service.ParseETags([]string{list}, strong)
			got, wanted := len(versions), want.weak
			if strong {
				wanted = want.strong
			}
			switch {
			case err != nil:
				got = -1
			case anyVersion:
				got = -2
			}
			if got != wanted {
				t.Errorf("ParseETags(%q, %v): got %d versions, want %d", list, strong, got, wanted)
			}
		}
	}
}

// Entity tags are opaque, so a tag that differs only in case is another tag.
func TestEntityTagsAreCaseSensitive(t *testing.T) {
	t.Parallel()
	if found, _, _ := service.ParseETags([]string{`"01900000000a0000-0000000000000007"`}, true); len(found) != 1 {
		t.Error("ParseETags of a lower-case tag did not return exactly one version")
	}
	if found, _, _ := service.ParseETags([]string{`"01900000000A0000-0000000000000007"`}, true); len(found) != 0 {
		t.Error("ParseETags of an upper-case tag returned a version, want none")
	}
}

// FuzzTags checks that every version that ParseETags returns occurs in its input, and that a weak comparison finds at
// least as many as a strong one.
func FuzzTags(f *testing.F) {
	f.Add(`"0190000000010000-0000000000000007", W/"x",`)
	f.Add(`*`)
	f.Fuzz(func(t *testing.T, list string) {
		strong, any1, err1 := service.ParseETags([]string{list}, true)
		weak, any2, err2 := service.ParseETags([]string{list}, false)
		if (err1 == nil) != (err2 == nil) || any1 != any2 || len(strong) > len(weak) {
			t.Errorf("ParseETags: strong = %v, %v, %v and weak = %v, %v, %v; want them to differ only by extra weak versions",
				strong, any1, err1, weak, any2, err2)
		}
		for _, v := range weak {
			if !strings.Contains(list, service.ETag(v)) {
				t.Errorf("ParseETags returned %v, which is not in %q", v, list)
			}
		}
		var c kv.Condition
		if given, err := parseCondition(http.Header{"If-Match": {list}}, &c); !given && err == nil {
			t.Error("parseCondition ignored If-Match, want a condition or an error")
		}
	})
}
