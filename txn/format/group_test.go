package format

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

func TestGroupsFollowRedisHashTags(t *testing.T) {
	t.Parallel()
	for key, tag := range map[string]string{
		"{a}": "a", "x{a}y": "a", "{a}{b}": "a", "{{a}}": "{a", "}{a}": "a", "plain": "", "{}{a}": "", "{a": "", "a}": "", "": "",
	} {
		want := Group(3)
		if tag != "" {
			want = GroupOf(0, []byte("{"+tag+"}"))
		}
		if got := GroupOf(3, []byte(key)); got != want || tag != "" && got < namespace.Databases {
			t.Errorf("%q is in group %d, want %d", key, got, want)
		}
	}
	if GroupOf(0, []byte("{a}")) == GroupOf(0, []byte("{b}")) || GroupOf(namespace.Internal, []byte("{a}")) != 0 {
		t.Error("tags must differ, and internal keys have none")
	}
}

func TestSeveralGroupsCountAsGroupZero(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		added []Group
		want  Group
	}{{nil, 0}, {[]Group{5}, 5}, {[]Group{5, 5}, 5}, {[]Group{5, 6, 6}, 0}, {[]Group{0, 5}, 0}, {[]Group{5, 0, 5}, 0}} {
		var groups Groups
		for _, g := range c.added {
			groups.Add(g)
		}
		if got := groups.Common(); got != c.want {
			t.Errorf("%v: got %d, want %d", c.added, got, c.want)
		}
	}
}
