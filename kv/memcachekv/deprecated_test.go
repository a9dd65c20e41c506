package memcachekv

import "testing"

func TestDeprecatedForget(t *testing.T) {
	t.Parallel()
	st := open(t, Options{}, sharedServers(t, 1)...)
	put(t, st, entry("k", 1))
	if err := st.Forget(t.Context()); err != nil {
		t.Fatal(err)
	}
	expectNone(t, st, "k")
}
