// Package timespan parses the durations that users give in flags, headers, parameters and JSON.
//
// A duration is a number of seconds, such as 90 or 1.5, or a Go duration, such as 90s or 1h30m, which may
// start with days, as in 7d or 1d12h. A day is always 24 hours.
package timespan

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var (
	errSyntax  = errors.New("want a duration such as 90s, 12h or 7d, or a number of seconds")
	errTooLong = errors.New("want a duration of at most 292 years")
)

// wellFormed matches the durations that [time.ParseDuration] rejects only for their length.
var wellFormed = regexp.MustCompile(`^\+?(\d+(\.\d+)?(ns|us|µs|ms|s|m|h))+$`)

// Parse returns the duration that text stands for, which may be zero or negative. An error does not repeat text.
func Parse(text string) (time.Duration, error) {
	text = inGoUnits(text)
	d, err := time.ParseDuration(text)
	switch {
	case err == nil:
		return d, nil
	case wellFormed.MatchString(text):
		return 0, errTooLong
	}
	return 0, errSyntax
}

// inGoUnits adds the unit to a number of seconds, and replaces days with hours.
func inGoUnits(text string) string {
	if seconds, ok := parseNumber(text); ok {
		return strconv.FormatFloat(seconds, 'f', -1, 64) + "s"
	}
	count, rest, hasDays := strings.Cut(text, "d")
	if days, ok := parseNumber(count); ok && hasDays {
		return strconv.FormatFloat(days*24, 'f', 9, 64) + "h" + rest // Rounding keeps 0.7d from losing a nanosecond.
	}
	return text
}

// parseNumber parses a decimal number. It may have an exponent, as a number in JSON may.
func parseNumber(text string) (float64, bool) {
	if strings.Trim(text, "0123456789+-.eE") != "" {
		return 0, false
	}
	number, err := strconv.ParseFloat(text, 64)
	return number, err == nil
}
