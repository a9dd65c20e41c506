package kv

import (
	"errors"
	"testing"
)

func TestAddAndAppendComputeTheNextValueOrRefuse(t *testing.T) {
	t.Parallel()
	const most, least = "9223372036854775807", "-9223372036854775808"
	for name, test := range map[string]struct {
		do                 Func
		old, arg           string // old is "" for none
		want, answer, fail string
	}{
		"first":         {Add, "", "5", "5", "5", ""},
		"sum":           {Add, "-2", "5", "3", "3", ""},
		"up to the top": {Add, "1", "9223372036854775806", most, most, ""},
		"above it":      {Add, "1", most, "", "", "the result would overflow 64 bits"},
		"below":         {Add, "-1", least, "", "", "the result would overflow 64 bits"},
		"no number":     {Add, "1\n", "1", "", "", "the value is not a 64-bit integer"},
		"to add none":   {Add, "1", "x", "", "", "the increment is not a 64-bit integer"},
		"append":        {Append, "ab", "cd", "abcd", "", ""},
		"begin":         {Append, "", "cd", "cd", "", ""},
	} {
		var old *Entry
		if test.old != "" {
			old = &Entry{Value: []byte(test.old), ContentType: "text/x", Expires: 7}
		}
		next, answer, err := test.do(old, [][]byte{[]byte(test.arg)}, 0)
		if test.fail != "" {
			if !errors.Is(err, ErrRefused) || err.Error() != test.fail {
				t.Errorf("%s: the function returned %v; want ErrRefused with the text %q", name, err, test.fail)
			}
			continue
		}
		if err != nil || string(next.Value) != test.want || string(answer) != test.answer {
			t.Errorf("%s: the function returned %+v, %q, %v; want value %q and answer %q", name, next, answer, err, test.want, test.answer)
		}
		if old != nil && (string(old.Value) != test.old || next.ContentType != "text/x" || next.Expires != 7) {
			t.Errorf("%s: the old entry is %+v and the new one %+v; want the old value unchanged, and its type and expiry inherited",
				name, old, next)
		}
	}
}
