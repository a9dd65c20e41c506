package command

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/kv"
)

// fakeWaiter is a Waiter of any number of keys that records the last call of Block.
type fakeWaiter struct {
	Plain
	entries map[string]*kv.Entry
	now     int64
	woken   bool
	blocked string
}

func newFakeWaiter() *fakeWaiter { return &fakeWaiter{entries: map[string]*kv.Entry{}, now: 1000} }

func (w *fakeWaiter) Now() int64                 { return w.now }
func (w *fakeWaiter) Random(int) int             { return 0 }
func (w *fakeWaiter) Reserve(bytes int) error    { return new(defaultLimit).Use(work.Scratch, bytes) }
func (w *fakeWaiter) Get(key []byte) *kv.Entry   { return w.entries[string(key)] }
func (w *fakeWaiter) Set(key []byte, e kv.Entry) { w.entries[string(key)] = &e }
func (w *fakeWaiter) Delete(key []byte)          { delete(w.entries, string(key)) }
func (w *fakeWaiter) Waiter() Waiter             { return w }
func (w *fakeWaiter) Woken() bool                { return w.woken }

func (w *fakeWaiter) Block(keys [][]byte, _ []string, args [][]byte) {
	w.blocked = string(bytes.Join(keys, []byte(" "))) + ": " + string(bytes.Join(args, []byte(" ")))
}

// run runs commands that are separated by semicolons, and returns the last reply.
func (w *fakeWaiter) run(t testing.TB, lines string) (reply string) {
	t.Helper()
	for line := range strings.FieldsFuncSeq(lines, func(r rune) bool { return r == ';' }) {
		w.blocked = ""
		reply = strings.Join(runLine(t, w, line), " ")
	}
	return reply
}

func TestBlockAndWake(t *testing.T) {
	t.Parallel()
	const group, readGroup = "XGROUP CREATE a g $ MKSTREAM", "XREADGROUP GROUP g c BLOCK 0 STREAMS a >"
	for _, test := range []struct{ setup, line, blocked, change, want string }{
		{"", "BLPOP a b 0", "a b: BLPOP a b 0", "RPUSH b 1 2", "*2 b 1"},
		{"", "BRPOP a b 0", "a b: BRPOP a b 0", "SET a v; RPUSH b 1 2", "*2 b 2"},
		{"", "BLPOP a 0", "a: BLPOP a 0", "SET a v", "*-1"},
		{"", "BZPOPMAX a 0", "a: BZPOPMAX a 0", "ZADD a 1 x 2 y", "*3 a y 2"},
		{"", "BLMPOP 0 2 a b LEFT COUNT 2", "a b: BLMPOP 0 2 a b LEFT COUNT 2", "RPUSH b 1 2 3", "*2 b *2 1 2"},
		{"", "BZMPOP 0 1 a MIN", "a: BZMPOP 0 1 a MIN", "RPUSH a 1", "*-1"},
		{"", "BRPOPLPUSH a b 0", "a: BRPOPLPUSH a b 0", "SET a v", "*-1"},
		{"SET b v", "BLMOVE a b LEFT LEFT 0", "a: BLMOVE a b LEFT LEFT 0", "RPUSH a 1", "-WRONGTYPE"},
		{"XADD a 5 f v", "XREAD BLOCK 0 STREAMS a b $ $", "a b: XREAD BLOCK 0 STREAMS a b 5-0 0-0", "XADD a 6 f w", "*1 *2 a *1 *2 6-0 *2 f w"},
		{"", "XREAD BLOCK 0 STREAMS a +", "a: XREAD BLOCK 0 STREAMS a +", "XADD a 6 f w", "*1 *2 a *1 *2 6-0 *2 f w"},
		{"XADD a 5 f v", "XREAD BLOCK 0 STREAMS a 5", "a: XREAD BLOCK 0 STREAMS a 5", "SET a v", "*-1"},
		{"XADD a 5 f v", "XREAD BLOCK 0 STREAMS a 5", "a: XREAD BLOCK 0 STREAMS a 5", "DEL a", "*-1"},
		{group, readGroup, "a: " + readGroup, "XADD a 1 f v", "*1 *2 a *1 *2 1-0 *2 f v"},
		{group, readGroup, "a: " + readGroup, "XADD a 1 f v; XDEL a 1", "*-1"},
		{group, readGroup, "a: " + readGroup, "DEL a", "-NOGROUP"},
		{group, readGroup, "a: " + readGroup, "XGROUP DESTROY a g", "-NOGROUP"},
		{group, readGroup, "a: " + readGroup, "SET a v", "-WRONGTYPE"},
	} {
		w := newFakeWaiter()
		if got := w.run(t, test.setup+";"+test.line); got != "*-1" || w.blocked != test.blocked {
			t.Errorf("%s: got %q and blocked on %q, want %q", test.line, got, w.blocked, test.blocked)
			continue
		}
		_, again, _ := strings.Cut(w.blocked, ": ")
		w.run(t, test.change)
		w.woken = true
		if got := w.run(t, again); !strings.HasPrefix(got, test.want) || (w.blocked != "") != (test.want == "*-1") {
			t.Errorf("%s after %s: got %q and blocked on %q, want %q", test.line, test.change, got, w.blocked, test.want)
		}
	}
}

func TestCallsThatDoNotBlock(t *testing.T) {
	t.Parallel()
	for lines, want := range map[string]string{
		"SET a v; BLPOP a 0":                 "-WRONGTYPE",
		"SET a v; XREAD BLOCK 0 STREAMS a $": "-WRONGTYPE",
		"XREAD STREAMS a $":                  "*-1",
		"BLPOP a 0x7FFFFFFFFFFFFF":           "-ERR timeout is out of range",
		"XGROUP CREATE a g $ MKSTREAM; XREADGROUP GROUP g c BLOCK 0 STREAMS a 0": "*1 *2 a *0",
	} {
		w := newFakeWaiter()
		if got := w.run(t, lines); !strings.HasPrefix(got, want) || w.blocked != "" {
			t.Errorf("%s: got %q and blocked on %q, want %q", lines, got, w.blocked, want)
		}
	}
}

func TestTimeout(t *testing.T) {
	t.Parallel()
	const never = -1
	for line, want := range map[string]time.Duration{
		"blpop a 0":                                   0,
		"blpop a b 1.5":                               1500 * time.Millisecond,
		"bzpopmin a 0.00001":                          time.Millisecond,
		"brpop a 1e12":                                0,
		"blmpop 2 1 a LEFT":                           2 * time.Second,
		"blmpop 2 1 a UP":                             never,
		"blmove a b LEFT LEFT -1":                     never,
		"xread BLOCK 7 STREAMS a $":                   7 * time.Millisecond,
		"xread STREAMS BLOCK 7":                       never,
		"xread BLOCK 7 STREAMS a":                     never,
		"xread BLOCK 9223372036854775807 STREAMS a $": never,
		"xreadgroup GROUP g c BLOCK 0 STREAMS a >":    0,
	} {
		args := bytes.Fields([]byte(line))
		wait, blocks := commandsByName().ByName[string(args[0])].Timeout(args, 1000)
		if blocks != (want != never) || blocks && wait != want {
			t.Errorf("%s: got %v, %t, want %v", line, wait, blocks, want)
		}
	}
}
