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
	execute := Functions()["redis exec"]
	f.Fuzz(func(t *testing.T, value string, line []byte) {
		words := bytes.Split(line, []byte(" "))
		args := append([][]byte{[]byte(strconv.Itoa(len(words)))}, words...)
		old := &kv.Entry{Value: []byte(value)}
		execute(nil, args, 1)
		if execute(old, args, 1); string(old.Value) != value {
			t.Errorf("%q has made the old value %q", line, old.Value)
		}
	})
}
