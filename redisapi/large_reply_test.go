package redisapi

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/test/testkit/fakenode"
	"github.com/thunderdb/thunderdb/txn"
)

// dialSmallNode connects to a node that has 3.5 MiB of work memory for one request.
func dialSmallNode(t *testing.T) *redis.Client {
	t.Helper()
	n := newFakeWith(t, fakenode.Options{Transactions: txn.Config{Memory: work.Fixed(4 << 20)}})
	return dial(t, start(t, n, Config{}), 2)
}

func words(line string) (args []any) {
	for word := range strings.FieldsSeq(line) {
		args = append(args, word)
	}
	return args
}

// addMembers runs a command with the arguments for each number in [from, to).
func addMembers(t *testing.T, c *redis.Client, line, format string, from, to int) {
	t.Helper()
	for ; from < to; from += 500 {
		args := words(line)
		for i := from; i < min(from+500, to); i++ {
			args = append(args, words(fmt.Sprintf(format, i))...)
		}
		if err := c.Do(t.Context(), args...).Err(); err != nil {
			t.Fatal(err)
		}
	}
}

// leaves returns the scalars of a reply, in order.
func leaves(reply any) (all []string) {
	items, isArray := reply.([]any)
	if !isArray {
		return []string{fmt.Sprint(reply)}
	}
	for _, item := range items {
		all = append(all, leaves(item)...)
	}
	return all
}

// At 160 bytes per element, none of these replies would fit.
func TestManyElementsNeedOnlyTheirEncodedSize(t *testing.T) {
	if testing.Short() {
		t.Skip("it needs collections of 24,000 elements")
	}
	t.Parallel()
	const n = 24_000
	c := dialSmallNode(t)
	addMembers(t, c, "RPUSH l", "m%05d", 0, n)
	addMembers(t, c, "HSET h", "m%05d v", 0, n)
	addMembers(t, c, "ZADD z", "%d m%05[1]d", 0, n)
	addMembers(t, c, "SADD a", "m%05d", 0, n)
	addMembers(t, c, "SADD b", "m%05d", n-1000, n+1000)
	const entries = 100
	for i := range entries {
		addMembers(t, c, fmt.Sprintf("XADD x %d-0", i+1), "f%d v", 0, n/entries)
	}
	for _, test := range []struct {
		line   string
		leaves int
		last   string // unless the order is undefined
	}{
		{"LRANGE l 0 -1", n, "m23999"},
		{"SORT l ALPHA DESC", n, "m00000"},
		{"HGETALL h", 2 * n, "v"},
		{"HKEYS h", n, ""},
		{"HVALS h", n, "v"},
		{"HRANDFIELD h 23000 WITHVALUES", 46_000, "v"},
		{"HSCAN h 0 COUNT 24000", 2*n + 1, "v"},
		{"SMEMBERS a", n, ""},
		{"ZRANGE z 0 -1 WITHSCORES", 2 * n, "23999"},
		{"ZREVRANGEBYSCORE z +inf (0 WITHSCORES", 2*n - 2, "1"},
		{"XRANGE x - +", 2*n + entries, "v"},
		{"XREVRANGE x + -", 2*n + entries, "v"},
		{"XREAD STREAMS x 0", 2*n + entries + 1, "v"},
		{"SUNION a b", n + 1000, ""},
		{"SINTER a a", n, ""},
		{"SDIFF a b", n - 1000, ""},
		{"ZUNION 2 z b WITHSCORES", 2*n + 2000, "24000"},
		{"SUNIONSTORE u a b", 1, "25000"},
		{"SINTERCARD 2 u a", 1, "24000"},
		{"ZUNIONSTORE u 2 z b", 1, "25000"},
		{"ZSCORE u m23999", 1, "24000"},
		{"ZRANGESTORE u z 1 -1", 1, "23999"},
		{"ZPOPMAX u 24000", 2*n - 2, "1"},
		{"RPOP l 24000", n, "m00000"},
		{"ZMPOP 1 z MIN COUNT 24000", 2*n + 1, "23999"},
		{"SPOP a 24000", n, ""},
	} {
		reply, err := c.Do(t.Context(), words(test.line)...).Result()
		got := leaves(reply)
		if err != nil || len(got) != test.leaves || test.last != "" && got[len(got)-1] != test.last {
			t.Errorf("%s: got %d scalars up to %q, want %d up to %q; %v", test.line, len(got), got[max(0, len(got)-1):], test.leaves, test.last, err)
		}
	}
}

func TestRepliesMayTakeMostOfTheWorkMemory(t *testing.T) {
	t.Parallel()
	c := dialSmallNode(t)
	var keys, values []string
	for i := range 25 {
		keys = append(keys, strconv.Itoa(i))
		values = append(values, strings.Repeat(string(rune('a'+i)), 100_000))
		c.Set(t.Context(), keys[i], values[i], 0)
		c.RPush(t.Context(), "list", values[i])
	}
	var gets []string
	for _, key := range keys {
		gets = append(gets, "GET "+key)
	}
	for _, test := range []struct{ lines, want []string }{
		{gets, values},
		{[]string{"MGET " + strings.Join(keys, " "), "INCR n"}, append(slices.Clone(values), "1")},
		{[]string{"LRANGE list 0 -1"}, values},
		{[]string{"LRANGE list 0 9", "GET 10", "LRANGE list 11 -1"}, values},
		{slices.Repeat(gets[:1], 25), slices.Repeat(values[:1], 25)},
	} {
		if got, err := execLines(t, c, test.lines); err != nil || !slices.Equal(got, test.want) {
			t.Errorf("MULTI with %.20s: got %d scalars, %v; want the %d expected ones", test.lines[0], len(got), err, len(test.want))
		}
	}
	if got, err := c.LRange(t.Context(), "list", 0, -1).Result(); err != nil || !slices.Equal(got, values) {
		t.Errorf("LRANGE: got %d elements, %v; want the %d stored ones", len(got), err, len(values))
	}
	for _, lines := range [][]string{
		{"LRANGE list 0 -1", "LRANGE list 0 -1"},
		append(slices.Repeat([]string{"APPEND 0 x", "GET 0"}, 25), gets[1:]...), // each GET 0 returns another value
	} {
		if _, err := execLines(t, c, lines); err == nil || !strings.Contains(err.Error(), "memory") {
			t.Errorf("MULTI with %s above the limit: got %v, want an error about memory", lines[0], err)
		}
	}
}

// execLines runs commands in a MULTI, and returns the scalars of their replies.
func execLines(t *testing.T, c *redis.Client, lines []string) (scalars []string, err error) {
	tx := c.TxPipeline()
	for _, line := range lines {
		tx.Do(t.Context(), words(line)...)
	}
	replies, err := tx.Exec(t.Context())
	for _, reply := range replies {
		scalars = append(scalars, leaves(reply.(*redis.Cmd).Val())...)
	}
	return scalars, err
}

func TestReadOnlyTransactionDropsCollectionsAsItReplies(t *testing.T) {
	t.Parallel()
	c := dialSmallNode(t)
	var lines, want []string
	for i := range 100 {
		value := strings.Repeat(fmt.Sprintf("%03d", i), 8000)
		c.HSet(t.Context(), strconv.Itoa(i), "f", value)
		lines = append(lines, "HGETALL "+strconv.Itoa(i))
		want = append(want, "f", value)
	}
	lines = append(lines, "HLEN 0")
	want = append(want, "1")
	if got, err := execLines(t, c, lines); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %d scalars, want %d; %v", len(got), len(want), err)
	}
}
