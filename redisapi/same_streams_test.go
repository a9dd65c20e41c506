package redisapi

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/test/testkit/fakes"
)

// streamSyntax is like collectionSyntax. $KEY is a key, $NEW an ID above most earlier ones, and $OLD
// a recent ID. No reply depends on the clock, except in the fields that streamNoise matches.
const streamSyntax = `XADD $KEY $NEW <name>,<value> <name>,<value>*
XADD $KEY $NEW f v
XADD $KEY $NEW f v
XADD $KEY NOMKSTREAM? MAXLEN,<int>|MAXLEN,=,9|MINID,$OLD|MAXLEN,~,50|LIMIT,<int>? $NEW|$NEW|$OLD|0-0|0-*|1-2-*|+ f v|v,odd
XTRIM $KEY MAXLEN,<int>|MINID,$OLD|MINID,=,$OLD|MAXLEN,~,0|MAXLEN,~|LIMIT,0 LIMIT,0|LIMIT,-1|MINID,0|x?
XDEL $KEY $OLD $OLD|$OLD|$OLD|x?
XSETID $KEY $NEW|$NEW|x ENTRIESADDED,500|ENTRIESADDED,3|ENTRIESADDED,-1|MAXDELETEDID,99999|x?
XLEN|TYPE|OBJECT,ENCODING $KEY
XRANGE $KEY -|-|$OLD|($OLD|(-|(18446744073709551615-18446744073709551615 +|+|$OLD|($OLD|(0-0 COUNT,<int>|COUNT?
XREVRANGE $KEY +|$OLD|($OLD -|$OLD|($OLD COUNT,<int>?
XREAD COUNT,<int>|NOACK|GROUP,g,c|BLOCK,-1|BLOCK,x? STREAMS $KEY,0|$KEY,$OLD|$KEY,$|$KEY,>|$KEY,$KEY,0,$OLD
XREADGROUP GROUP g|gg c|cc|d COUNT,<int>? NOACK|COUNT,2|COUNT,1? STREAMS $KEY,>|$KEY,$KEY,>,>
XREADGROUP GROUP g|gg c|cc|d COUNT,2 STREAMS $KEY >
XREADGROUP GROUP g|gg c|cc|d COUNT,<int>? STREAMS $KEY 0|0|$OLD|$|x
XACK $KEY g|gg $OLD $OLD|$OLD|x?
XPENDING $KEY g|gg
XPENDING $KEY g|gg IDLE,0|IDLE,9999999|IDLE,x? -|-|$OLD|($OLD +|+|$OLD <int> c|cc|nobody?
XCLAIM $KEY g|gg c|cc|d 0|0|9999999|x $OLD $OLD* FORCE? JUSTID? RETRYCOUNT,3|RETRYCOUNT,x|IDLE,5|TIME,-1|LASTID,$OLD|x?
XAUTOCLAIM $KEY g|gg c|cc|d 0|0|9999999|x -|0|$OLD|($OLD COUNT,<int>? JUSTID?
XGROUP CREATE $KEY g|gg 0|$|$OLD|- MKSTREAM? ENTRIESREAD,3|ENTRIESREAD,-2|x?
XGROUP CREATE $KEY g|gg 0|$ MKSTREAM
XGROUP SETID $KEY g|gg 0|$|$OLD|-|x ENTRIESREAD,2|MKSTREAM?
XGROUP CREATECONSUMER|DELCONSUMER $KEY g|gg c|cc|d
XGROUP,DESTROY,$KEY,g|XGROUP,DESTROY,$KEY,none|DEL,$KEY|XLEN,$KEY|XLEN,$KEY|XLEN,$KEY
XINFO STREAM $KEY FULL|FULL,COUNT,<int>|x?
XINFO GROUPS $KEY
XINFO CONSUMERS $KEY g|gg`

// blockingSyntax runs in MULTI, where nothing blocks.
const blockingSyntax = `RPUSH <list> <name> <name>?
ZADD <zset> 1|2|2.5 <name>
DEL <key>
BLPOP|BRPOP <list> <list>? 0|0.1|1e3|-1|x|inf
BZPOPMIN|BZPOPMAX <zset> <zset>? 0|0.1|-1|x
BLMOVE <list> <list> LEFT|right LEFT|right|up 0|1|-1
BRPOPLPUSH <list> <list> 0|1|x
BLMPOP 0|0|x 1,<list>|2,<list>,<list>|0,<list>|9,<list> LEFT|right|up COUNT,<int>?
BZMPOP 0|0|-1 1,<zset>|2,<zset>,<zset> MIN|max|mid COUNT,<int>?`

// streamNoise matches times, Redis's internals, and the fields that Redis 7.0 lacks with the sizes of
// the maps that have them. It works on replies whose lines are joined by spaces.
var streamNoise = regexp.MustCompile(`\$\d+ (radix-tree-\w+|idle|inactive|seen-time|active-time) :-?\d+ |[*%]\d+ \$4 name `)

// deliveryTime matches the time in a pending entry, which precedes the number of deliveries.
var deliveryTime = regexp.MustCompile(`(\d-\d+ (?:\$\d \w+ )?):\d+ :`)

// groupProgress matches the counters of a group.
var groupProgress = regexp.MustCompile(`entries-read\r\n\S+\r\n\$3\r\nlag\r\n\S+`)

// miscounts reports whether Redis 7.0 may have wrong counters for the groups of a stream after a command:
// it adjusts them for neither removed entries nor positions that a client has set. The tests of package
// command check those cases against the entries themselves.
func miscounts(args []string, reply string) bool {
	has := func(options ...string) bool {
		return slices.ContainsFunc(args, func(arg string) bool { return slices.Contains(options, arg) })
	}
	return reply[0] != '-' && reply != ":0\r\n" && has("XDEL", "MAXLEN", "MINID", "XSETID", "ENTRIESREAD", "LASTID")
}

func normalizeStreamReply(reply string) string {
	reply = streamNoise.ReplaceAllString(strings.ReplaceAll(reply, "\r\n", " "), "")
	reply = strings.Replace(reply, "ERR timeout is out of range", "ERR timeout is negative", 1) // 7.0 overflows
	return deliveryTime.ReplaceAllString(reply, "$1:")
}

func drawStreamCommand(draw *rand.Rand, newest *int, keys []string) []string {
	args := drawFromSyntax(draw, streamSyntax, false)
	for i, arg := range args {
		if arg == "$NEW" {
			*newest++
		}
		old := max(0, *newest-draw.IntN(20))
		args[i] = strings.NewReplacer(
			"$KEY", keys[draw.IntN(len(keys))],
			"$NEW", fmt.Sprintf("%d-%d", *newest/2, *newest%2),
			"$OLD", fmt.Sprint(old/2, []string{"", "-0", "-1"}[draw.IntN(3)]),
		).Replace(arg)
	}
	return args
}

// createConsumer does for Redis 7.0 what later versions do even if a call finds no entries.
func createConsumer(t *testing.T, redis *raw, args []string) {
	switch args[0] {
	case "XCLAIM", "XAUTOCLAIM":
		redis.do(t, "XGROUP", "CREATECONSUMER", args[1], args[2], args[3])
	case "XREADGROUP":
		rest := args[slices.Index(args, "STREAMS")+1:]
		for _, key := range rest[:len(rest)/2] {
			redis.do(t, "XGROUP", "CREATECONSUMER", key, args[2], args[3])
		}
	}
}

func compareStreams(t *testing.T, protocol string, keys []string, ours func(args ...string) string) {
	theirs := dialRaw(t, "tcp", redisServer(t))
	theirs.do(t, "HELLO", protocol)
	theirs.do(t, "SET", "text", "v")
	ours("SET", "text", "v")
	draw, newest := rand.New(rand.NewPCG(*drawSeed, uint64(crc32.ChecksumIEEE([]byte(t.Name()))))), 0
	miscounted := map[string]bool{} // by key
	for i := range draws(4_000) {
		args := drawStreamCommand(draw, &newest, keys)
		want, got := theirs.do(t, args...), ours(args...)
		if at := slices.IndexFunc(args, func(arg string) bool { return slices.Contains(keys, arg) }); at >= 0 {
			key := args[at]
			miscounted[key] = args[0] != "DEL" && (miscounted[key] || miscounts(args, want))
			if miscounted[key] {
				want, got = groupProgress.ReplaceAllString(want, ""), groupProgress.ReplaceAllString(got, "")
			}
		}
		if normalizeStreamReply(got) != normalizeStreamReply(want) {
			t.Fatalf("seed %d, command %d, %q:\n got %q\nwant %q", *drawSeed, i, args, got, want)
		}
		if want[0] != '-' {
			createConsumer(t, theirs, args)
		}
	}
}

// runHandlers returns a function that runs commands directly, on any number of keys.
func runHandlers(ks command.Keyspace, resp3 bool) func(words ...string) string {
	commands := newTable()
	return func(words ...string) string {
		args := bytes.Split([]byte(strings.Join(words, " ")), []byte(" "))
		r, err := commands.Find(args)
		if err != nil {
			return string(resp.Fail(err).AppendAs(nil, resp3))
		}
		return string(r.data.Run(ks, args).AppendAs(nil, resp3))
	}
}

// streamPages is a Keyspace that moves streams into pages.
type streamPages struct {
	mapKeyspace
	pages *fakes.Pages
}

func (s streamPages) Pages() collection.Pages { return s.pages }

func TestStreamsMatchRedis(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"2", "3"} {
		t.Run("server,RESP"+protocol, func(t *testing.T) {
			t.Parallel()
			c := dialRaw(t, "tcp", start(t, newFake(t), Config{}))
			c.do(t, "HELLO", protocol)
			compareStreams(t, protocol, []string{"x"}, func(args ...string) string { return c.do(t, args...) })
		})
		t.Run("pages,RESP"+protocol, func(t *testing.T) {
			t.Parallel()
			ks := streamPages{newMapKeyspace(), fakes.NewPages(collection.Limits{Soft: 100, Hard: 400}, 256)}
			compareStreams(t, protocol, append(slices.Repeat([]string{"x", "y"}, 10), "text"), runHandlers(ks, protocol == "3"))
		})
	}
}

func TestBlockingPopsMatchRedisInMulti(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"2", "3"} {
		theirs, ours := dialRaw(t, "tcp", redisServer(t)), runHandlers(newMapKeyspace(), protocol == "3")
		theirs.do(t, "HELLO", protocol)
		draw := rand.New(rand.NewPCG(*drawSeed, 0))
		for i := range draws(1_000) {
			args := drawFromSyntax(draw, blockingSyntax, false)
			theirs.do(t, "MULTI")
			theirs.do(t, args...)
			want, got := strings.TrimPrefix(theirs.do(t, "EXEC"), "*1\r\n"), ours(args...)
			if normalizeStreamReply(got) != normalizeStreamReply(want) {
				t.Fatalf("seed %d, command %d, %q: got %q, want %q", *drawSeed, i, args, got, want)
			}
		}
	}
}

func TestStreamsInScriptsAndIntrospectionMatchRedis(t *testing.T) {
	t.Parallel()
	theirs, ours := dialRaw(t, "tcp", redisServer(t)), dialRaw(t, "tcp", start(t, newFake(t), Config{}))
	for line := range strings.Lines(`XADD x 1 f v
		EVAL return(redis.call('XREAD','STREAMS',KEYS[1],0)) 1 x
		EVAL redis.setresp(3);return(redis.call('XREAD','STREAMS',KEYS[1],0).map[KEYS[1]]) 1 x
		SCAN 0 TYPE stream
		COMMAND GETKEYS XREAD COUNT 1 BLOCK 0 STREAMS a streams 0 0
		COMMAND GETKEYS XREADGROUP GROUP streams streams NOACK STREAMS a >
		COMMAND GETKEYS XGROUP DESTROY a g
		COMMAND GETKEYS BLPOP a b 0
		COMMAND GETKEYS BLMOVE a b LEFT LEFT 0
		COMMAND GETKEYS BZMPOP 0 2 a b MIN`) {
		if got, want := ours.do(t, strings.Fields(line)...), theirs.do(t, strings.Fields(line)...); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
