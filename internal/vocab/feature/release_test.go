package feature

import "testing"

func TestEveryBuildHasANumber(t *testing.T) {
	t.Parallel()
	for id, want := range map[string]string{
		"":                                   CurrentRelease,
		"(devel)":                            CurrentRelease,
		"v0.0.0":                             CurrentRelease,
		"v0.0.0-00010101000000-000000000000": CurrentRelease,
		"v0.0.0-20261231022302-0123456789ab": CurrentRelease + "+0123456789ab",
		"v0.6.1-0.20261231022302-0123456789ab+dirty": CurrentRelease + "+0123456789ab.dirty",
		"0123456789ab":        CurrentRelease + "+0123456789ab",
		"source-0123456789ab": CurrentRelease + "+source-0123456789ab",
		"v1.2.3":              "v1.2.3",
	} {
		got := ReleaseOfBuild(id)
		if got != want || ReleaseOfMember(got) != want {
			t.Errorf("%q: got %q, shown as %q, want %q", id, got, ReleaseOfMember(got), want)
		}
	}
}

func TestEarlierReleasesAreShownByNumber(t *testing.T) {
	t.Parallel()
	for reported, want := range map[string]string{
		"v0.0.0-20261231022302-cd2f5df30b03":       "0.6.0",
		"0.7.0-dev+0d888a38bef5":                   "0.7.0",
		"0.8.0-dev+b3f4f7350463":                   "0.8.0",
		"0.9.0-dev+43812518bfec":                   "0.9.0",
		"0.10.0-dev+3db7558f4557":                  "0.10.0",
		"0.11.0-dev+ebadad3487eb":                  "0.11.0",
		"0.12.0-dev+ea7a29c21741":                  "0.12.0",
		"0.13.0-dev+03c381434645":                  "0.13.0",
		"0.14.0-dev+b0438e3fa7de":                  "0.14.0",
		"0.15.0-dev+b5460e4593a2":                  "0.15.0",
		"0.7.0-dev+0d888a38bef5.dirty":             "0.7.0-dev+0d888a38bef5.dirty",
		"d0a25a59610a":                             "0.5.0",
		"v0.0.0-20261231022302-cd2f5df30b03+dirty": "cd2f5df30b03+dirty",
		"v0.0.0-20261231022302-0123456789ab":       "0123456789ab",
		"devel":                                    "devel",
		"":                                         "",
	} {
		if got := ReleaseOfMember(reported); got != want {
			t.Errorf("%q: got %q, want %q", reported, got, want)
		}
	}
}

func TestCountsTheReleasesThatAMemberIsBehind(t *testing.T) {
	t.Parallel()
	current := minorOf(CurrentRelease)
	for reported, want := range map[string]int{
		"0.13.0-dev+03c381434645": current - 13,
		"0.12.0-dev":              current - 12,
		"0.7.1+0123456789ab":      current - 7,
		CurrentRelease:            0,
		"0.999.0-dev":             0,
		"0.1.0":                   0,
		"v1.2.3":                  0,
		"nightly":                 0,
	} {
		if got := ReleasesBehind(reported); got != want {
			t.Errorf("%q: got %d, want %d", reported, got, want)
		}
	}
}
