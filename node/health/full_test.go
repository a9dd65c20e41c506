package health

import "testing"

func TestFullStoreComesFirstDuringAnOutage(t *testing.T) {
	t.Parallel()
	v := sightOf(t, 1, 2, 3)
	v.Stats["s1"], v.Stats["s2"] = Stats{StoreFree: 1 << 29, StoreSize: 1 << 30}, Stats{StoreSize: 1 << 30}
	if got := v.Problems(); Worst(got) != OK {
		t.Errorf("with all members up: %+v", got)
	}
	v.kill(0, 3)
	if got, want := v.Problems()[0], "the store of s2 is full, so writes fail without s3"; got.What != want || got.State != Degraded {
		t.Errorf("got %+v, want %q", got, want)
	}
}
