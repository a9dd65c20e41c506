package charset

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestReader(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		"":                                  "",
		"a":                                 "a",
		"a 1\n":                             "a 1\n",
		"\xff\xfe":                          "",
		"\xff\xfea\x00\xfc\x00":             "aü",
		"\xfe\xff\x00a\x00\xfc":             "aü",
		"\xff\xfe\x3d\xd8\x00\xde\x0a\x00":  "😀\n",
		Mark + "a":                          "a",
		"a\xfc\xff":                         "a\xfc\xff",
		Mark + "a\xfc\xff":                  "a\xfc\xff",
		Mark + "\xff\xfea\x00":              "\xff\xfea\x00",
		"\x00a\x00b":                        "\x00a\x00b",
		strings.Repeat("0123456789\n", 999): strings.Repeat("0123456789\n", 999),
	} {
		for _, r := range []io.Reader{strings.NewReader(in), iotest.OneByteReader(strings.NewReader(in))} {
			if got, err := io.ReadAll(NewReader(r)); err != nil || string(got) != want {
				t.Errorf("%.20q: %.20q, %v, want %.20q", in, got, err, want)
			}
		}
	}
}

// An input that breaks off is not taken for one that ends.
func TestReaderPassesOnErrors(t *testing.T) {
	t.Parallel()
	broken := errors.New("broken")
	for _, in := range []string{"", "a", "a 1", "\xff\xfea\x00"} {
		_, err := io.ReadAll(NewReader(io.MultiReader(strings.NewReader(in), iotest.ErrReader(broken))))
		if !errors.Is(err, broken) {
			t.Errorf("%q: %v", in, err)
		}
	}
}

func TestReaderReturnsALineWithoutWaitingForMore(t *testing.T) {
	t.Parallel()
	for _, in := range []string{"a 1\n", Mark + "a 1\n", "\xff\xfea\x00 \x001\x00\n\x00"} {
		slow := iotest.TimeoutReader(strings.NewReader(in)) // Its second Read fails.
		line := make([]byte, 100)
		if n, err := NewReader(slow).Read(line); err != nil || string(line[:n]) != "a 1\n" {
			t.Errorf("%q: %q, %v", in, line[:n], err)
		}
	}
}
