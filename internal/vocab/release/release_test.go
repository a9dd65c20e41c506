package release

import "testing"

func TestEveryBuildHasANumber(t *testing.T) {
	t.Parallel()
	for id, want := range map[string]string{
		"":                                   Current,
		"(devel)":                            Current,
		"v0.0.0":                             Current,
		"v0.0.0-00010101000000-000000000000": Current,
		"v0.0.0-20261231022302-0123456789ab": Current + "+0123456789ab",
		"v0.6.1-0.20261231022302-0123456789ab+dirty": Current + "+0123456789ab.dirty",
		"0123456789ab":        Current + "+0123456789ab",
		"source-0123456789ab": Current + "+source-0123456789ab",
		"v1.2.3":              "v1.2.3",
	} {
		got := OfBuild(id)
		if got != want || OfMember(got) != want {
			t.Errorf("%q: got %q, shown as %q, want %q", id, got, OfMember(got), want)
		}
	}
}

func TestEarlierReleasesAreShownByNumber(t *testing.T) {
	t.Parallel()
	for reported, want := range map[string]string{
		"v0.0.0-20261231022302-cd2f5df30b03":       "0.6.0",
		"0.7.0-dev+0d888a38bef5":                   "0.7.0",
		"0.7.0-dev+0d888a38bef5.dirty":             "0.7.0-dev+0d888a38bef5.dirty",
		"d0a25a59610a":                             "0.5.0",
		"v0.0.0-20261231022302-cd2f5df30b03+dirty": "cd2f5df30b03+dirty",
		"v0.0.0-20261231022302-0123456789ab":       "0123456789ab",
		"devel":                                    "devel",
		"":                                         "",
	} {
		if got := OfMember(reported); got != want {
			t.Errorf("%q: got %q, want %q", reported, got, want)
		}
	}
}
