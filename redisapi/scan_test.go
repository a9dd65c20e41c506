package redisapi

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/node"
)

func TestScanReturnsEachMatchingKeyOnceForAnyPageSize(t *testing.T) {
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
			t.Errorf("SCAN %s of type %q: got %d keys in %d calls, want each of the %d matching keys once",
				test.match, test.ofType, len(found), calls, len(test.want))
		}
	}
	if n, err := c.DBSize(t.Context()).Result(); n != 2000 || err != nil {
		t.Errorf("DBSIZE = %d, %v; want 2000", n, err)
	}
	if key, err := c.RandomKey(t.Context()).Result(); !slices.Contains(all, key) {
		t.Errorf("RANDOMKEY = %q, %v; want a stored key", key, err)
	}
	if keys, err := c.Keys(t.Context(), "k1*").Result(); len(keys) != len(some) {
		t.Errorf("KEYS k1*: got %d keys, %v; want %d", len(keys), err, len(some))
	}
	if err := c.FlushDB(t.Context()).Err(); err != nil {
		t.Errorf("FLUSHDB: %v", err)
	}
	if page, err := f.List(t.Context(), node.ListRequest{Limit: len(all)}); err != nil || len(page.Entries) > 0 {
		t.Errorf("after FLUSHDB the node lists %d keys and %v, want none", len(page.Entries), err)
	}
	if key, err := c.RandomKey(t.Context()).Result(); err == nil {
		t.Errorf("RANDOMKEY of an empty database = %q, want nil", key)
	}
}

// The last pattern would not finish if matching took exponential time.
func TestGlobPatternsMatchTheSameKeysAsInRedis(t *testing.T) {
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
				t.Errorf("seed %d: glob.Match of the key %s with the pattern %s = %v, want %v",
					seed, strconv.Quote(key), strconv.Quote(pattern), got, want)
			}
		}
	}
	if glob.Match([]byte(strings.Repeat("*a", 500)+"b"), []byte(strings.Repeat("a", 1000))) {
		t.Error("glob.Match of *a*a...b with a key of only a's = true, want false")
	}
}
