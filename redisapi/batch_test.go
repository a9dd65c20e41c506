package redisapi

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/kv"
)

// Caches are emptied by one DEL of all their keys. It goes to the node in parts, each of which has as
// much time as a short command, and its memory is given back.
func TestLongCommand(t *testing.T) {
	t.Parallel()
	const maxAsked = 10_000
	const keys, size = 2*maxAsked + 1, 64 << 20
	f, memory := newFake(t), budget.New(size)
	c := dialRaw(t, "tcp", start(t, f, Config{Memory: memory}))
	set, del := []string{"MSET"}, []string{"DEL"}
	for i := range keys {
		key := strconv.Itoa(i)
		set, del = append(set, key, ""), append(del, key)
	}
	if got := c.do(t, set...); got != "+OK\r\n" {
		t.Fatal(got)
	}
	f.mu.Lock()
	f.batches = nil
	done := 0
	var end time.Time // of the first part
	f.fail = func(*kv.Op) error {
		switch done++; done {
		case maxAsked:
			for begin := time.Now(); time.Since(begin) < 50*time.Millisecond; { // it takes a while
				time.Sleep(time.Millisecond)
			}
			end = time.Now()
		case maxAsked + 1:
			if f.until.Before(end.Add(timelimit.Of(requestTimeout))) {
				t.Errorf("the second part has %v", f.until.Sub(end))
			}
		}
		return nil
	}
	f.mu.Unlock()
	if got := c.do(t, del...); got != ":"+strconv.Itoa(keys)+"\r\n" {
		t.Errorf("DEL of %d keys: %q", keys, got)
	}
	if want := []int{maxAsked, maxAsked, 1}; !slices.Equal(f.batches, want) {
		t.Errorf("the node was asked for %v at once, want %v", f.batches, want)
	}
	c.do(t, "PING")
	if !memory.TryAcquire(size) {
		t.Error("some memory was not given back")
	}
}
