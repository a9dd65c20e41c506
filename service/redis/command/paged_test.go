package command

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/fakes"
)

// pagedKeys is a Keyspace of any number of keys.
type pagedKeys struct {
	environment
	entries map[string]*kv.Entry
	pages   *fakes.Pages
	writes  int
}

// newPagedKeys returns a Keyspace whose collections stay inline up to limit bytes.
func newPagedKeys(limit, pageSize int) *pagedKeys {
	return &pagedKeys{
		environment: environment{now: 1, reserve: func(int) error { return nil }},
		entries:     map[string]*kv.Entry{},
		pages:       fakes.NewPages(collection.Limits{Soft: limit, Hard: math.MaxInt}, pageSize),
	}
}

func (k *pagedKeys) Pages() collection.Pages  { return k.pages }
func (k *pagedKeys) Get(key []byte) *kv.Entry { return k.entries[string(key)] }

func (k *pagedKeys) Set(key []byte, e kv.Entry) {
	k.entries[string(key)] = &e
	k.writes++
}

func (k *pagedKeys) Delete(key []byte) {
	delete(k.entries, string(key))
	k.writes++
}

func (k *pagedKeys) tree(key string) collection.TreeID {
	if e := k.entries[key]; e != nil {
		return collection.TreeOf(e)
	}
	return 0
}

func (k *pagedKeys) reply(t testing.TB, line string) string {
	t.Helper()
	return strings.Join(runLine(t, k, line), " ")
}

// pagedSyntax has one command per line. a|b is a choice, and a letter after % is a random argument.
// Lines that start with ~ have replies in no particular order.
const pagedSyntax = `HSET h|g %P
HSET|HSETNX h|g %n %n
HDEL|HMGET h|g %N
HGET|HEXISTS|HSTRLEN h|g %n
HINCRBY|HINCRBYFLOAT h|g %n %i
~HGETALL|HKEYS|HVALS h|g
LPUSH|RPUSH l|m %N
LPUSH|RPUSH l|m %N
LPOP|RPOP|LINDEX l|m %i
LMPOP 2 l|m l|m LEFT|RIGHT COUNT %i
LMOVE l|m l|m|h LEFT|RIGHT LEFT|RIGHT
LINSERT l|m BEFORE|AFTER %n %n
LSET|LREM l|m %i %n
LRANGE|LRANGE|LRANGE|LTRIM l|m %i %i
LPOS l|m %n RANK 1|-1|2|-2 COUNT 0|1|2 MAXLEN 0|40
SADD|SADD|SADD|SREM|SMISMEMBER s|t %N
SMOVE s|t s|t|h %n
~SUNION|SINTER|SDIFF s|t s|t|u
SUNIONSTORE|SINTERSTORE|SDIFFSTORE s|u|u s|t s|t|u
SINTERCARD 2 s t|u LIMIT 0|3|70
~SRANDMEMBER|SPOP u 1000
ZADD z|y %Z
ZADD z|y NX|XX|GT|CH %Z
ZINCRBY z|y %i %n
ZREM|ZMSCORE z|y %N
ZSCORE|ZRANK|ZREVRANK z|y %n
ZPOPMIN|ZPOPMAX z|y %i
ZRANGE|ZREVRANGE|ZRANGEBYSCORE|ZREVRANGEBYSCORE z|y|x %i %i WITHSCORES
ZRANGESTORE x z|y %i (%i BYSCORE LIMIT 2 %i
ZCOUNT|ZCOUNT|ZREMRANGEBYSCORE|ZREMRANGEBYRANK z|y %i %i
ZUNION|ZINTER|ZDIFF 2 z|y z|y|s WITHSCORES
ZUNIONSTORE|ZINTERSTORE x|y 2 z y|s WEIGHTS 2 -1 AGGREGATE SUM|MIN
ZUNIONSTORE w 1 s|t
ZRANGEBYLEX|ZREVRANGEBYLEX|ZLEXCOUNT|ZREMRANGEBYLEX w -|[%n|(%n +|[%n|(%n
SORT l|s|z ALPHA ASC|DESC LIMIT %i %i GET # GET h*->7
SORT l|z BY nosort ASC|DESC LIMIT %i %i
SORT l|s|z BY nosort STORE m
COPY h|l|s|z c REPLACE
RENAME c g|m|t|y
DEL g|m|t|y
LLEN|SCARD|ZCARD|HLEN h|l|s|z`

var pagedArgument = regexp.MustCompile(`%.`)

func drawPagedCommand(random *rand.Rand) (line string, unordered bool) {
	name := func() string {
		n := random.IntN(200)
		return strings.Repeat("x", []int{0, 0, 0, 1, 1, 1, 10, 70}[n%8]) + strconv.Itoa(n)
	}
	integer := func() string { return strconv.Itoa(random.IntN(70) - 20) }
	many := func(parts ...func() string) string {
		var args []string
		for range 1 + random.IntN(40) {
			for _, part := range parts {
				args = append(args, part())
			}
		}
		return strings.Join(args, " ")
	}
	lines := strings.Split(pagedSyntax, "\n")
	syntax, unordered := strings.CutPrefix(lines[random.IntN(len(lines))], "~")
	for word := range strings.FieldsSeq(syntax) {
		choices := strings.Split(word, "|")
		line += " " + choices[random.IntN(len(choices))]
	}
	return pagedArgument.ReplaceAllStringFunc(line, func(kind string) string {
		switch kind[1] {
		case 'n':
			return name()
		case 'N':
			return many(name)
		case 'P':
			return many(name, name)
		case 'Z':
			return many(integer, name)
		}
		return integer()
	}), unordered
}

func TestPagedRepliesMatchInline(t *testing.T) {
	t.Parallel()
	random, inline, paged := rand.New(rand.NewPCG(1, 1)), newPagedKeys(math.MaxInt, 0), newPagedKeys(200, 128)
	wasTree := map[string]bool{}
	for range 8000 {
		line, unordered := drawPagedCommand(random)
		want, got := runLine(t, inline, line), runLine(t, paged, line)
		if unordered {
			slices.Sort(want)
			slices.Sort(got)
		}
		if !slices.Equal(got, want) || paged.writes != inline.writes {
			t.Fatalf("%s: got %q after %d writes, want %q after %d", line, got, paged.writes, want, inline.writes)
		}
		var trees []collection.TreeID
		for key := range paged.entries {
			if id := paged.tree(key); slices.Contains(trees, id) {
				t.Fatalf("%s: two keys share a tree", line)
			} else if id != 0 {
				trees, wasTree[key] = append(trees, id), true
			}
		}
		paged.pages.Sweep(trees...)
	}
	if len(wasTree) != len("hglmstuzyxwc") {
		t.Errorf("only these keys were ever trees: %v", wasTree)
	}
}

func TestBadPageGivesErrorReplyAndWritesNothing(t *testing.T) {
	t.Parallel()
	random, ks, failures := rand.New(rand.NewPCG(2, 2)), newPagedKeys(200, 128), 0
	for i := range 5000 {
		failAt, writes := ks.pages.Reads+1+random.IntN(30), ks.writes+ks.pages.Writes
		ks.pages.OnRead = func(_ collection.PageID, data []byte) ([]byte, error) {
			switch {
			case ks.pages.Reads != failAt:
				return data, nil
			case i%2 == 0:
				return nil, errors.New("cache miss")
			}
			return data[:len(data)-1], nil
		}
		line, _ := drawPagedCommand(random)
		got := ks.reply(t, line)
		if ks.pages.Reads < failAt {
			continue
		}
		failures++
		if !strings.HasPrefix(got, "-ERR ") || !strings.Contains(got, []string{"cache miss", "is damaged"}[i%2]) || ks.writes+ks.pages.Writes != writes {
			t.Fatalf("%s: got %q and %d writes", line, got, ks.writes+ks.pages.Writes-writes)
		}
	}
	if failures < 500 {
		t.Errorf("only %d commands failed", failures)
	}
}

// largeKeys returns a Keyspace with a hash, list, set and sorted set of n elements at h, l, s and z.
func largeKeys(n int) *pagedKeys {
	ks, elements := newPagedKeys(8<<10, 0), make([]collection.Element, n)
	for i := range elements {
		name := strconv.AppendInt([]byte("member:"), int64(i), 10)
		elements[i] = collection.Element{Name: name, Value: name, Score: float64(i)}
	}
	for key, typ := range map[string]collection.Type{"h": collection.Hash, "l": collection.List, "s": collection.Set, "z": collection.SortedSet} {
		overwrite(ks, []byte(key), typ, elements)
	}
	return ks
}

func TestCommandsReadFewPagesOfLargeCollections(t *testing.T) {
	t.Parallel()
	ks := largeKeys(100_000) // each has over 400 pages
	runLine(t, ks, "SADD small member:5 other")
	runLine(t, ks, "ZUNIONSTORE words 1 s")
	for _, test := range []struct{ line, want string }{
		{"LPOS l member:99990 RANK -1", ":99990"},
		{"LPOS l none MAXLEN 100", ""},
		{"SORT l BY nosort DESC LIMIT 1 1", "*1 member:99998"},
		{"LREM l -1 member:99990", ":1"},
		{"LREM l 1 member:3", ":1"},
		{"LINSERT l AFTER member:9 new", ":99999"},
		{"LMOVE l l RIGHT LEFT", "member:99999"},
		{"LTRIM l 50000 50001", "+OK"},
		{"SINTER s small", "*1 member:5"},
		{"SDIFF small s", "*1 other"},
		{"SINTERCARD 2 s s LIMIT 5", ":5"},
		{"ZINTER 2 z small WITHSCORES", "*2 member:5 6"},
		{"SRANDMEMBER s -3", "*3 member:"},
		{"HRANDFIELD h 2", "*2 member:"},
		{"ZRANDMEMBER z", "member:"},
		{"SPOP s 2", "*2 member:"},
		{"ZRANK z member:777", ":777"},
		{"ZCOUNT z (10 90000", ":89990"},
		{"ZLEXCOUNT words [member:1 (member:2", ":11111"},
		{"ZRANGE z 10 +inf BYSCORE LIMIT 50000 1", "*1 member:50010"},
		{"HSCAN h 2000000000", "*2 2000"},
		{"ZSCAN z 2000000000", "*2 2000"},
		{"OBJECT ENCODING s", "hashtable"},
		{"MEMORY USAGE h", ":297"},
		{"RENAME h g", "+OK"},
		{"ZREMRANGEBYRANK z 3 -1", ":99997"},
	} {
		read := map[collection.PageID]bool{}
		ks.pages.OnRead = func(id collection.PageID, data []byte) ([]byte, error) {
			read[id] = true
			return data, nil
		}
		if got := ks.reply(t, test.line); !strings.HasPrefix(got, test.want) || len(read) > 10 {
			t.Errorf("%s: got %.80q from %d pages, want %q", test.line, got, len(read), test.want)
		}
	}
}

func TestCursorSurvivesConversions(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ add, element, remove, scan string }{
		{"SADD", "@#", "SREM", "SSCAN"}, {"HSET", "@# v", "HDEL", "HSCAN"}, {"ZADD", "1 @#", "ZREM", "ZSCAN"},
	} {
		const stable, extra = 600, 5000
		ks, calls := newPagedKeys(56<<10, 0), 0
		var seen []string
		runLine(t, ks, test.add+" k"+numbered(strings.Replace(test.element, "@", "stable", 1), stable))
		changes := []string{test.add + " k" + numbered(strings.Replace(test.element, "@", "temporary", 1), extra), test.remove + " k" + numbered("temporary#", extra)}
		for cursor := ""; cursor != "0"; calls++ {
			runLine(t, ks, changes[calls%2])
			if (ks.tree("k") != 0) != (calls%2 == 0) {
				t.Fatalf("%s: no conversion before call %d", test.scan, calls)
			}
			page := runLine(t, ks, test.scan+" k 0"+cursor+" COUNT 150 MATCH stable*")
			cursor, seen = page[1], append(seen, slices.DeleteFunc(page[3:], func(s string) bool { return len(s) == 1 })...)
		}
		slices.Sort(seen)
		if calls < 4 || len(seen) != stable || len(slices.Compact(seen)) != stable {
			t.Errorf("%s returned %d elements in %d calls", test.scan, len(seen), calls)
		}
	}
}

func TestReadingPagesReservesMemory(t *testing.T) {
	t.Parallel()
	ks, large := newPagedKeys(100, 0), numbered(strings.Repeat("x", 50_000)+"#", 100)
	runLine(t, ks, "RPUSH l"+large)
	runLine(t, ks, "SADD s"+large)
	ks.reserve = func(bytes int) error {
		if bytes > 1<<20 {
			return errors.New("OOM no memory")
		}
		return nil
	}
	for _, line := range []string{"LRANGE l 0 -1", "RPOP l 100", "COPY l m", "SORT l ALPHA", "SPOP s 99", "SUNION s", "SINTER s s", "SSCAN s 0 COUNT 99"} {
		if got := ks.reply(t, line); got != "-OOM no memory" || ks.writes != 2 {
			t.Errorf("%s: got %.40q after %d writes", line, got, ks.writes)
		}
	}
}

func TestSortWithOtherKeys(t *testing.T) {
	t.Parallel()
	ks := newPagedKeys(100, 0)
	for _, line := range []string{"RPUSH l a b c", "SADD s c a b", "MSET w:a 10 w:b 9 v:a-> arrow bad:a x", "HSET h:a f 2", "HSET h:b f 1", "HSET w:c f 0"} {
		runLine(t, ks, line)
	}
	for _, test := range []struct{ line, want string }{
		{"SORT l BY w:*", "*3 c b a"},
		{"SORT l BY w:* ALPHA", "*3 c a b"},
		{"SORT_RO l BY h:*->f DESC LIMIT 0 2 GET # GET w:*", "*4 a 10 b 9"},
		{"SORT l BY nosort LIMIT 0 1 GET v:*->", "*1 arrow"},
		{"SORT l BY bad:*", "-ERR One or more scores can't be converted into double"},
		{"SORT_RO l STORE out", "-ERR syntax error"},
		{"SORT s BY nosort GET h:*->f STORE out", ":3"},
		{"LRANGE out 0 -1", "*3 2 1"},
		{"SORT missing STORE out", ":0"},
		{"EXISTS out", ":0"},
	} {
		if got := ks.reply(t, test.line); got != test.want {
			t.Errorf("%s: got %q, want %q", test.line, got, test.want)
		}
	}
	sort := commandsByName().ByName["sort"]
	for line, want := range map[string]string{"SORT k BY store GET #": "false ", "SORT k GET a* STORE out": "true out"} {
		if patterns, store := sort.SortKeys(bytes.Fields([]byte(line))); fmt.Sprintf("%t %s", patterns, store) != want {
			t.Errorf("%s: got %t and %q", line, patterns, store)
		}
	}
}

// BenchmarkLargeCollections measures commands on trees in memory. %d is a random number below the size.
func BenchmarkLargeCollections(b *testing.B) {
	for _, n := range []int{10_000, 1_000_000} {
		ks, random := largeKeys(n), rand.New(rand.NewPCG(1, 1))
		for _, lines := range [][]string{
			{"lpush l item:%d", "rpop l"}, {"lindex l %d"}, {"hget h member:%d"}, {"hset h member:%d %d"},
			{"sadd s new:%d", "spop s"}, {"zadd z %d member:%d"}, {"zadd z %d new:%d", "zpopmin z"}, {"zrank z member:%d"},
		} {
			var name []string
			var calls [][][]byte
			for _, line := range lines {
				name, calls = append(name, strings.Fields(line)[0]), append(calls, bytes.Fields([]byte(line)))
			}
			b.Run(fmt.Sprint(strings.Join(name, ","), "/", n), func(b *testing.B) {
				b.ReportAllocs()
				var args [][]byte
				var buffers [4][32]byte
				for i := 0; b.Loop(); i++ {
					for j, arg := range calls[i%len(calls)] {
						prefix, numbered := bytes.CutSuffix(arg, []byte("%d"))
						args = append(args[:j], append(buffers[j][:0], prefix...))
						if numbered {
							args[j] = strconv.AppendInt(args[j], int64(random.IntN(n)), 10)
						}
					}
					if err := commandsByName().ByName[string(args[0])].Run(ks, args).Err(); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
