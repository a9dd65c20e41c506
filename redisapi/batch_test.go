package redisapi

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/kv"
)

// Applications clear a cache with one DEL of all its keys. The command's memory must be released afterwards.
func TestCommandWithManyKeysRunsInPartsWithSeparateTimeouts(t *testing.T) {
	t.Parallel()
	const maxAsked = 10_000
	const keys, size = 2*maxAsked + 1, 64 << 20
	f, memory := newFake(t), budget.New(size)
	s := New(Config{Memory: memory}, f, hclog.NewNullLogger())
	s.service.PerKeyCommands = true
	c := dialRaw(t, "tcp", serve(t, s))
	set, del := []string{"MSET"}, []string{"DEL"}
	for i := range keys {
		key := strconv.Itoa(i)
		set, del = append(set, key, ""), append(del, key)
	}
	if got := c.do(t, set...); got != "+OK\r\n" {
		t.Fatalf("MSET: got %q, want +OK", got)
	}
	f.mu.Lock()
	f.batches = nil
	f.mu.Unlock()
	done := 0
	var end time.Time // when the first part ended
	f.failWith(func(ctx context.Context, _ *kv.Op) error {
		done++
		switch done {
		case maxAsked:
			for begin := time.Now(); time.Since(begin) < 50*time.Millisecond; { // Make the first part slow.
				time.Sleep(time.Millisecond)
			}
			end = time.Now()
		case maxAsked + 1:
			if until, _ := ctx.Deadline(); until.Before(end.Add(timelimit.Of(requestTimeout))) {
				t.Errorf("the second part of DEL has a timeout of %v, want the full request timeout", until.Sub(end))
			}
		}
		return nil
	})
	if got := c.do(t, del...); got != ":"+strconv.Itoa(keys)+"\r\n" {
		t.Errorf("DEL of %d keys: got %q, want all of them deleted", keys, got)
	}
	if want := []int{maxAsked, maxAsked, 1}; !slices.Equal(f.batches, want) {
		t.Errorf("DEL reached the node in batches of %v, want %v", f.batches, want)
	}
	c.do(t, "PING")
	if !memory.TryAcquire(size) {
		t.Error("some memory was not released after DEL")
	}
}
