package redisapi

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// A long run of one command shares a transaction, or is validated together.
func TestRunsOfOneCommandMatchRedis(t *testing.T) {
	t.Parallel()
	const runLength = 12
	theirs := dialRaw(t, "tcp", redisServer(t))
	ours := dialRaw(t, "tcp", start(t, newFake(t), Config{}))
	draw := rand.New(rand.NewPCG(*drawSeed, 3))
	runs := map[string][][]string{}
	for range draws(8_000) {
		args := drawCollectionCommand(draw, true)
		name := args[0]
		if strings.HasPrefix(name, "SORT") { // Redis has a bug in it; see compareCollections.
			continue
		}
		runs[name] = append(runs[name], args)
		run := runs[name]
		if len(run) < runLength {
			continue
		}
		delete(runs, name)
		ours.sendAll(t, run)
		for i, args := range run {
			if want, got := theirs.do(t, args...), ours.reply(t); normalize(name, got) != normalize(name, want) {
				t.Fatalf("seed %d, command %d of %q: got %q, want %q", *drawSeed, i+1, run, got, want)
			}
		}
	}
}
