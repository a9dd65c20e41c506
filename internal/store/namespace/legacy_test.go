package namespace

import "testing"

func TestUnclaimedRangesHoldNoKeyOfANamespace(t *testing.T) {
	t.Parallel()
	for suffix, want := range map[string]struct{ unclaimed, malformed bool }{
		"": {true, true}, "\x00": {true, true}, "\x00k": {true, true}, "\x00\xff\xff": {true, true}, "\x01": {true, true},
		"\x10": {true, true}, "\x11k": {true, true}, "\xff\xff": {true, true}, "\x10k": {true, false},
		"\x00" + marker: {}, "\x01\x00": {}, "\x0f\xff": {}, "\x10txn/head": {}, "\x10script/a": {}, "\x10scripts/a": {}, "\x10config/a": {},
		"\x10imports": {}, "\x10receipt/1/0": {}, "\x10watch/backdated": {},
	} {
		key := []byte(marker + suffix)
		if Unclaimed().Contains(key) != want.unclaimed || Malformed(key) != want.malformed {
			t.Errorf("%q: unclaimed %t, malformed %t, want %+v", suffix, Unclaimed().Contains(key), Malformed(key), want)
		}
		if escaped := ID(0).Key(key); Unclaimed().Contains(escaped) || Malformed(escaped) || !ID(0).Ranges().Contains(escaped) {
			t.Errorf("%q is not an ordinary key after its move", suffix)
		}
	}
}
