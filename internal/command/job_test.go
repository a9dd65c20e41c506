package command

import (
	"bytes"
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/script"
	"github.com/thunderdb/thunderdb/kv"
)

func runOnEntry(old *kv.Entry, quick bool, kind stepKind, args ...[]byte) error {
	job := job{key: []byte("k"), grant: auth.Cluster, steps: []step{{kind: kind, args: args}}}
	_, _, err := newEngine().runOnKey(&job, old, 1000, &script.Budget{Quick: quick, Deadline: time.Now().Add(time.Minute)})
	return err
}

// Not parallel, because it measures the allocations of the process.
func TestOversizedRepliesAreNotEncoded(t *testing.T) {
	functions := Functions()
	hash, _, err := functions["redis hset"](nil, [][]byte{[]byte("f"), make([]byte, 1<<20)}, 1000)
	if err != nil {
		t.Fatal(err)
	}
	hmget := bytes.Fields([]byte("hmget k" + strings.Repeat(" f", 70)))
	text := &kv.Entry{Value: make([]byte, 1<<20)}
	mget := bytes.Fields([]byte("mget" + strings.Repeat(" k", 70)))
	eval := append([][]byte{[]byte("pcall(redis.call, unpack(ARGV))"), []byte("0")}, mget...)
	for want, run := range map[error]func() error{
		script.ErrMemory: func() error { return runOnEntry(text, false, stepScript, eval...) },
		script.ErrTime:   func() error { return runOnEntry(text, true, stepScript, eval...) },
		errReplyTooLarge: func() error { return runOnEntry(text, true, stepCommand, mget...) },
		kv.ErrRefused: func() error {
			_, _, err := functions[execFunction](hash, Exec(hmget[1], [][][]byte{hmget}).Change.Args, 1000)
			return err
		},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := run()
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, want) || allocated > 16<<20 {
			t.Errorf("got %v after allocating %d bytes, want %v", err, allocated, want)
		}
	}
}

func TestScriptIntermediateValueIsLimited(t *testing.T) {
	t.Parallel()
	// A collection moves to the executor first, which limits what it writes.
	for name, want := range map[string]error{"append": script.ErrMemory, "rpush": errSecondKey} {
		source := "for i = 1, 3 do redis.pcall(ARGV[1], 'k', ARGV[2]) end redis.call('del', 'k')"
		err := runOnEntry(nil, false, stepScript, []byte(source), []byte("0"), []byte(name), make([]byte, 22<<20))
		if !errors.Is(err, want) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
