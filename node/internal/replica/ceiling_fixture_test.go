package replica

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// Release 1fd8338 saved these records for one promise under the ceiling, and one an hour ahead.
func TestPromiseCeilingOfEarlierReleaseIsLoaded(t *testing.T) {
	t.Parallel()
	covered := time.UnixMilli(1798346400000)
	p := promisedIn(t, &flakyMeta{saved: map[string][]byte{
		"ceiling":  []byte("117856429686784000"),
		"promises": []byte(`[{"key":"YWhlYWQ=","time":"117856665600000000","node":"1"}]`),
	}})
	if got, want := p.ceiling.Load(), kv.Reading(covered.Add(250*time.Millisecond).UnixMilli()); got != want {
		t.Errorf("the ceiling is %d, want %d", got, want)
	}
	if got, want := p.of([]byte("ahead")), at(kv.Reading(covered.Add(time.Hour).UnixMilli())); got != want {
		t.Errorf("the listed promise is %v, want %v", got, want)
	}
}
