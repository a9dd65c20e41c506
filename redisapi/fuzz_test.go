package redisapi

import (
	"bytes"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

// A command runs where its key is coordinated. Whatever its words are, it does not panic there, and
// leaves the old value alone, which others may still read.
func FuzzCommands(f *testing.F) {
	draw := rand.New(rand.NewPCG(1, 1))
	for range 200 {
		f.Add("10", []byte(strings.Join(drawCommand(draw), " ")))
	}
	all := newCommands()
	f.Fuzz(func(t *testing.T, value string, line []byte) {
		words := bytes.Split(line, []byte(" "))
		args := append([][]byte{[]byte(strconv.Itoa(len(words)))}, words...)
		old := &kv.Entry{Value: []byte(value)}
		all.execute(nil, args, 1)
		if all.execute(old, args, 1); string(old.Value) != value {
			t.Errorf("%q has made the old value %q", line, old.Value)
		}
	})
}

// Rights and listings go by what a pattern begins with, so it matches nothing else.
func FuzzPatterns(f *testing.F) {
	f.Add([]byte(`a\*[^b-d]?*x`), []byte("a*eeex"))
	f.Fuzz(func(t *testing.T, pattern, text []byte) {
		if match(pattern, text) && !bytes.HasPrefix(text, literal(pattern)) {
			t.Errorf("%q matches %q, and is said to begin with %q", pattern, text, literal(pattern))
		}
	})
}
