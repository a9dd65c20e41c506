package timespan

import (
	"errors"
	"testing"
	"time"
)

func TestParseAcceptsSecondsDaysAndGoDurations(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"0": 0, "90": 90 * time.Second, "-5": -5 * time.Second, "1.5": 1500 * time.Millisecond, "3.1536E7": 365 * day,
		"9223372036": 9223372036 * time.Second,
		"1h30m":      90 * time.Minute, "250µs": 250 * time.Microsecond,
		"7d": 7 * day, "0d": 0, "1d12h": 36 * time.Hour, "-1d12h": -36 * time.Hour, "0.7d": 1008 * time.Minute,
		"106751d": 106751 * day,
	} {
		if got, err := Parse(text); got != want || err != nil {
			t.Errorf("Parse(%q) = %v, %v; want %v", text, got, err, want)
		}
	}
}

func TestParseMentionsYearsOnlyForALongDuration(t *testing.T) {
	t.Parallel()
	for want, texts := range map[error][]string{
		errTooLong: {"106752d", "106751d24h", "2562048h", "9223372037", "1e300"},
		errSyntax:  {"", "d", "1w", "7 d", "7D", "7days", "1d1d", "1d5", "1d-1h", "12h1d", "0x10", "1_0", "Inf", "NaNd", "soon"},
	} {
		for _, text := range texts {
			if got, err := Parse(text); !errors.Is(err, want) {
				t.Errorf("Parse(%q) = %v, %v; want the error %q", text, got, err, want)
			}
		}
	}
}
