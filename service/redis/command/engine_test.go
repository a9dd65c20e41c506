package command

import (
	"bytes"
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/script"
)

func TestMain(m *testing.M) {
	timelimit.Relax()
	m.Run()
}

func runOnEntry(old *kv.Entry, quick bool, kind StepKind, args ...[]byte) error {
	job := Job{Key: []byte("k"), Grant: auth.Cluster, Steps: []Step{{Kind: kind, Args: args}}}
	meter := &limit{bytes: 64 << 20, reply: defaultLimit.reply, err: errTooMany}
	_, _, err := NewEngine().RunOnKey(&job, old, 1000, &script.Budget{Quick: quick, Deadline: time.Now().Add(time.Minute), Meter: meter})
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
	for _, test := range []struct {
		want error
		run  func() error
	}{
		{errTooMany, func() error { return runOnEntry(text, false, StepScript, eval...) }},
		{script.ErrTime, func() error { return runOnEntry(text, true, StepScript, eval...) }},
		{errTooMany, func() error { return runOnEntry(text, true, StepCommand, mget...) }},
		{kv.ErrRefused, func() error {
			_, _, err := functions[execFunction](hash, Exec(hmget[1], [][][]byte{hmget}).Change.Args, 1000)
			return err
		}},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		want, err := test.want, test.run()
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, want) || allocated > 16<<20 {
			t.Errorf("got %v after allocating %d bytes, want %v", err, allocated, want)
		}
	}
}

func TestScriptIntermediateValueIsLimited(t *testing.T) {
	t.Parallel()
	// A collection moves to the executor first, which limits what it writes.
	for name, want := range map[string]error{"append": errTooMany, "rpush": ErrSecondKey} {
		source := "for i = 1, 8 do redis.pcall(ARGV[1], 'k', ARGV[2]) end redis.call('del', 'k')"
		err := runOnEntry(nil, false, StepScript, []byte(source), []byte("0"), []byte(name), make([]byte, 8<<20))
		if !errors.Is(err, want) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// A script could store what a member below that level cannot read.
func TestScriptsCanCallNoCommandThatNeedsAFeatureLevel(t *testing.T) {
	t.Parallel()
	for _, cmd := range All() {
		if cmd.Level != 0 {
			t.Errorf("%s needs level %d: check that in host.runData, and replace this test", cmd.Name, cmd.Level)
		}
	}
}
