package spelling

import "testing"

func TestTyposAreOneEditAway(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		given, name string
		want        bool
	}{
		{"prefixx", "prefix", true}, {"prefx", "prefix", true}, {"prefiz", "prefix", true}, {"perfix", "prefix", true},
		{"prefix", "prefix", false}, {"prfx", "prefix", false}, {"", "prefix", false},
		{"dbs", "db", true}, {"bd", "db", true}, {"cb", "db", false}, {"d", "db", false}, {"rr", "r", false},
	} {
		if got := IsTypo(c.given, c.name); got != c.want {
			t.Errorf("IsTypo(%q, %q) = %t, want %t", c.given, c.name, got, c.want)
		}
	}
}
