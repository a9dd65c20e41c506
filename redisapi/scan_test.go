package redisapi

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/base/glob"
)

// A SCAN gives every key once, whatever the size of its pages, and leaves out what does not fit.
func TestScan(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	c := dial(t, start(t, f, Config{}), 3)
	var all, some []string
	for i := range 2000 {
		key := fmt.Sprintf("k%d", i)
		all = append(all, key)
		if strings.HasPrefix(key, "k1") {
			some = append(some, key)
		}
		if err := c.Set(t.Context(), key, i, 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	slices.Sort(all)
	slices.Sort(some)
	for _, test := range []struct {
		match, ofType string
		count         int64
		want          []string
	}{{"*", "", 1, all}, {"*", "string", 10_000, all}, {"k1*", "", 300, some}, {"*", "hash", 10, nil}} {
		var found []string
		calls := 0
		for cursor := uint64(0); ; calls++ {
			keys, next, err := c.ScanType(t.Context(), cursor, test.match, test.count, test.ofType).Result()
			if err != nil {
				t.Fatal(err)
			}
			found = append(found, keys...)
			if next == 0 {
				break
			}
			cursor = next
		}
		slices.Sort(found)
		if !slices.Equal(found, test.want) {
			t.Errorf("%s of type %q: %d keys in %d calls", test.match, test.ofType, len(found), calls)
		}
	}
	if n, err := c.DBSize(t.Context()).Result(); n != 2000 || err != nil {
		t.Errorf("DBSIZE: %d, %v", n, err)
	}
	if key, err := c.RandomKey(t.Context()).Result(); !slices.Contains(all, key) {
		t.Errorf("RANDOMKEY: %q, %v", key, err)
	}
	if keys, err := c.Keys(t.Context(), "k1*").Result(); len(keys) != len(some) {
		t.Errorf("KEYS: %d, %v", len(keys), err)
	}
	if err := c.FlushDB(t.Context()).Err(); err != nil || len(f.entries) > 0 {
		t.Errorf("FLUSHDB leaves %d keys, %v", len(f.entries), err)
	}
	if key, err := c.RandomKey(t.Context()).Result(); err == nil {
		t.Errorf("RANDOMKEY of none: %q", key)
	}
}

// A pattern means what it means to a redis-server, and none takes long.
func TestPatterns(t *testing.T) {
	t.Parallel()
	theirs := dialRaw(t, "tcp", redisServer(t))
	seed := rand.Uint64()
	draw := rand.New(rand.NewPCG(seed, 0))
	text := func(letters string, most int) string {
		b := make([]byte, draw.IntN(most))
		for i := range b {
			b[i] = letters[draw.IntN(len(letters))]
		}
		return string(b)
	}
	for range 300 {
		key := "b" + text("abc-]", 6) // no key is empty
		theirs.do(t, "FLUSHALL")
		theirs.do(t, "SET", key, "")
		for range 20 {
			pattern := text(`abc*?[]^-\`, 8)
			want := strings.HasPrefix(theirs.do(t, "KEYS", pattern), "*1")
			if got := glob.Match([]byte(pattern), []byte(key)); got != want {
				t.Errorf("seed %d: %s fits %s: %v, want %v", seed, strconv.Quote(key), strconv.Quote(pattern), got, want)
			}
		}
	}
	if glob.Match([]byte(strings.Repeat("*a", 500)+"b"), []byte(strings.Repeat("a", 1000))) {
		t.Error("a pattern fits that does not")
	}
}
