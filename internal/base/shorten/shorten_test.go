package shorten

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestTextKeepsTheWordsAroundLongInput(t *testing.T) {
	t.Parallel()
	long := strings.Repeat(`漢"\`, 1000)
	_, libraryErr := strconv.Atoi(long)
	for text, words := range map[string][]string{
		fmt.Sprintf("count %q: %v; want a number", long, libraryErr): {`count "漢`, `": strconv.Atoi: parsing "漢`, `": invalid syntax; want a number`},
		"ERR unknown option '" + long + "'. Try HELP.":               {"ERR unknown option '漢", "'. Try HELP."},
		"start " + strings.Repeat(`"a" `, 1000) + "end":              {`start "a"`, `"a" end`},
		`start "` + strings.Repeat(`\"`, 1000) + " end":              {"start ", " end"},
		"start " + strings.Repeat("\x80", 2000) + " end":             {"start \x80", "\x80 end"},
	} {
		got := Text(text)
		if len(got) > maxText || !strings.Contains(got, ellipsis) {
			t.Errorf("%.40q becomes %d bytes: %q", text, len(got), got)
		}
		for _, word := range words {
			if !strings.Contains(got, word) {
				t.Errorf("%q lacks %q", got, word)
			}
		}
	}
}

func TestKeptErrorStaysWhole(t *testing.T) {
	t.Parallel()
	long := errors.New(strings.Repeat("x", 2*maxText))
	wrapped := fmt.Errorf("run: %w", Keep(long))
	if got := Error(wrapped); got != wrapped.Error() || !errors.Is(wrapped, long) {
		t.Errorf("a kept error has %d bytes", len(got))
	}
	if got := Error(long); len(got) > maxText {
		t.Errorf("another error has %d bytes", len(got))
	}
}

func FuzzTextIsBoundedAndValid(f *testing.F) {
	for pad := range utf8.UTFMax {
		f.Add(strings.Repeat("x", pad), "😀", 1000)
		f.Add(`"`+strings.Repeat("x", pad), `😀`, 1000)
	}
	f.Add(`"`, "x", maxText-2)
	f.Fuzz(func(t *testing.T, around, repeated string, count int) {
		text := around + strings.Repeat(repeated, min(max(count, 0), 2000)) + around
		got := Text(text)
		switch {
		case len(text) <= maxText && got != text:
			t.Errorf("%q has changed to %q", text, got)
		case len(got) > maxText, utf8.ValidString(text) && !utf8.ValidString(got):
			t.Errorf("%q becomes %q", text, got)
		}
	})
}
