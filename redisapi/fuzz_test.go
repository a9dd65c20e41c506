package redisapi

import (
	"bytes"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// A command runs on its key's coordinator. Whatever its arguments, it must not panic there or modify the old value,
// which other requests may still be reading.
func FuzzCommands(f *testing.F) {
	draw := rand.New(rand.NewPCG(1, 1))
	for range 200 {
		f.Add("10", []byte(strings.Join(drawCommand(draw), " ")))
	}
	execute := command.Functions()["redis exec"]
	f.Fuzz(func(t *testing.T, value string, line []byte) {
		words := bytes.Split(line, []byte(" "))
		args := append([][]byte{[]byte(strconv.Itoa(len(words)))}, words...)
		old := &kv.Entry{Value: []byte(value)}
		execute(nil, args, 1)
		execute(old, args, 1)
		if string(old.Value) != value {
			t.Errorf("%q changed the old value to %q, want it to remain %q", line, old.Value, value)
		}
	})
}

// No command panics on a collection, modifies its stored bytes or leaves it invalid.
func FuzzCollectionCommands(f *testing.F) {
	draw := rand.New(rand.NewPCG(1, 1))
	for range 200 {
		f.Add(strings.Join(drawCollectionCommand(draw, true), " "))
	}
	execute := command.Functions()["redis exec"]
	run := func(old *kv.Entry, line string) *kv.Entry {
		args := strconv.Itoa(strings.Count(line, " ")+1) + " " + line
		next, _, _ := execute(old, bytes.Split([]byte(args), []byte(" ")), 1)
		return next
	}
	f.Fuzz(func(t *testing.T, line string) {
		for _, setup := range []string{"HSET k a 1 b x", "RPUSH k a 1 a", "SADD k 1 2", "ZADD k 1 a 1 b inf c", "PFADD k a"} {
			old := run(nil, setup)
			before := string(old.Value)
			next := run(old, line)
			if string(old.Value) != before {
				t.Errorf("%q after %s modified the old value", line, setup)
			}
			if next != nil && next.ContentType != "" {
				if err := collection.Validate(collection.TypeOf(next.ContentType), next.Value); err != nil {
					t.Errorf("%q after %s left an invalid collection: %v", line, setup, err)
				}
			}
		}
	})
}
