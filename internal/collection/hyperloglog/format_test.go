package hyperloglog

import (
	"errors"
	"strings"
	"testing"
)

// Package redisapi compares values and counts with those of a real Redis.

func TestMergeRejects(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]error{
		"text":                        ErrFormat,
		denseHeader + "short":         ErrFormat,
		sparseHeader + "\x7f":         ErrCorrupt,
		sparseHeader + "\x7f\xfe":     ErrCorrupt,
		sparseHeader + "\x7f\xff\x80": ErrCorrupt,
	} {
		if err := new(Sketch).Merge([]byte(value)); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", value, err, want)
		}
	}
}

// A value that decodes has a count, and encodes to the same registers.
func FuzzMerge(f *testing.F) {
	f.Add([]byte(sparseHeader + "\x7f\xff"))
	f.Add([]byte(sparseHeader + "\x01\xff\x7f\xf9"))
	f.Add([]byte(denseHeader + strings.Repeat("\xff", denseSize-headerSize)))
	f.Fuzz(func(t *testing.T, value []byte) {
		var first, second Sketch
		if first.Merge(value) != nil {
			return
		}
		first.Add(value)
		if err := second.Merge(first.Encode()); err != nil || first.ranks != second.ranks || first.Count() < 1 {
			t.Errorf("count %d became %d: %v", first.Count(), second.Count(), err)
		}
	})
}
