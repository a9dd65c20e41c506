package redisapi

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// collectionSyntax has one command per line. <name> is drawn from placeholders, a|b is a choice, and
// a word with ? or * appears at most once or any number of times. Commas separate a word's arguments.
// Replies must be deterministic, so random commands return all or nothing, and BY nosort gets no set.
const collectionSyntax = `HSET|HMSET <hash> <name>,<value> <name>,<value>*
HSETNX <hash> <name> <value>
HDEL|HMGET <hash> <name> <name>*
HGET|HEXISTS|HSTRLEN <hash> <name>
HINCRBY <hash> <name> <int>
HINCRBYFLOAT <hash> <name> 1|0.1|-2.5e3|x
HLEN|HGETALL|HKEYS|HVALS <hash>
HRANDFIELD <hash> 0|1000|x WITHVALUES?
HSCAN <hash> 0|0|x MATCH,<glob>? COUNT,1000|COUNT,0?
LPUSH|RPUSH|LPUSHX|RPUSHX <list> <name> <name>*
LPUSH|RPUSH <list> 1|2|10|-1.5 3|2*
LPOP|RPOP <list> <int>?
LMPOP 1,<list>|2,<list>,<list>|0,<list>|9,<list> LEFT|right|up COUNT,<int>?
LMOVE <list> <list> LEFT|right LEFT|right|up
RPOPLPUSH <list> <list>
LINSERT <list> BEFORE|after|at <name> <name>
LSET|LREM <list> <int> <name>
LTRIM|LRANGE|LRANGE <list> <int> <int>
LLEN <list>
LINDEX <list> <int>
LPOS <list> <name> RANK,<int>? COUNT,<int>? MAXLEN,<int>?
SADD|SADD|SREM|SMISMEMBER <set> <name> <name>*
SCARD|SMEMBERS <set>
SISMEMBER <set> <name>
SMOVE <set> <set> <name>
SPOP|SRANDMEMBER <set> 0|1000|x
SSCAN <set> 0 MATCH,<glob>? COUNT,1000
SUNION|SINTER|SDIFF|SUNIONSTORE|SINTERSTORE|SDIFFSTORE <set> <set>? <set>?
SINTERCARD|ZINTERCARD 1,<set>|2,<set>,<set>|0,<set>|9,<set> LIMIT,<int>?
SORT|SORT_RO <list>|<set>|<zset> DESC|ASC? ALPHA? LIMIT,<int>,<int>? GET,#|GET,none?
SORT l2|z2 BY nosort DESC? LIMIT,<int>,<int>?
ZADD <zset> <score>,<name> <score>,<name>*
ZADD <zset> NX|xx|GT? GT|LT|XX? CH? <score>,<name> <score>,<name>*
ZADD <zset> NX|XX|GT|LT? INCR <score>|nan|1e999|1e-999|0x10 <name>
ZINCRBY <zset> <score> <name>
ZREM|ZMSCORE <zset> <name> <name>*
ZSCORE|ZRANK|ZREVRANK <zset> <name>
ZCARD <zset>
ZPOPMIN|ZPOPMAX <zset> <int>?
ZMPOP 1,<zset>|2,<zset>,<zset>|x,<zset> MIN|max|mid COUNT,<int>?
ZRANDMEMBER <zset> 0|1000|x WITHSCORES?
ZSCAN <zset> 0 MATCH,<glob>? COUNT,1000
ZRANGE|ZREVRANGE|ZRANGESTORE,<zset> <zset> <int> <int> REV? WITHSCORES|WITHSCORES|LIMIT,1,<int>?
ZRANGE|ZRANGESTORE,<zset> <zset> <bound> <bound> BYSCORE REV? LIMIT,<int>,<int>? WITHSCORES?
ZRANGEBYSCORE|ZREVRANGEBYSCORE <zset> <bound> <bound> WITHSCORES? LIMIT,<int>,<int>?
ZCOUNT|ZREMRANGEBYSCORE <zset> <bound> <bound>
ZREMRANGEBYRANK <zset> <int> <int>
ZADD words 0,<name> 0,<name>*
ZRANGE words <lex> <lex> BYLEX REV? LIMIT,<int>,<int>|WITHSCORES?
ZRANGEBYLEX|ZREVRANGEBYLEX words <lex> <lex> LIMIT,<int>,<int>?
ZLEXCOUNT|ZREMRANGEBYLEX words <lex> <lex>
ZUNION|ZINTER|ZDIFF 1|1|0 <zset>|<set> WEIGHTS,<score>? WITHSCORES?
ZUNION|ZINTER|ZDIFF|ZUNIONSTORE,<zset>|ZINTERSTORE,<zset>|ZDIFFSTORE,<zset> 2 <zset> <zset>|<set> WEIGHTS,2,-0.5? AGGREGATE,min|AGGREGATE,MAX|AGGREGATE,x? WITHSCORES?
PFADD <sketch> <name>*
PFCOUNT|PFMERGE <sketch> <sketch>?
PFCOUNT|TYPE|EXISTS|PERSIST|PEXPIRETIME|STRLEN|BITCOUNT|GET|GETDEL|GETEX|INCR|MGET <key>
APPEND|GETSET|SETNX|INCRBYFLOAT|DECRBY|GETBIT|BITPOS <key> 1
SETRANGE|GETRANGE|SETBIT <key> 1 1
BITFIELD|BITFIELD_RO <key> GET u4 0
SET <key> v GET|NX|KEEPTTL
PEXPIREAT <key> 99999999999999
RENAME|RENAMENX|COPY|LCS|BITOP,OR <key> <key>`

var (
	keyPlaceholders = map[string]string{
		"<hash>": "h", "<list>": "l1|l2", "<set>": "s1|s2", "<zset>": "z1|z2", "<sketch>": "visitors|buyers", "<key>": "h|l1|s1|z1|k",
	}
	placeholders = map[string]string{
		"<name>":  "a|b|c|d|e|ab|ba|1|2|10|-7|-12||zz",
		"<value>": "1|-5|2.5|text||9223372036854775807|\x00\xff",
		"<int>":   "0|0|1|1|2|3|5|-1|-1|-2|-4|100|-100|9223372036854775807|x",
		"<score>": "0|1|1|2|3|-1|2.5|0.1|1e20|1e-9|1700000000.123|inf|-inf",
		"<bound>": "-inf|-inf|+inf|+inf|(inf|0|1|(1|2.5|(3|1e999||x",
		"<lex>":   "-|-|+|+|[a|(a|[b|(d|[|a",
		"<glob>":  "a*|?|[1-9]*|*",
	}
	placeholder = regexp.MustCompile(`<\w+>`)
)

// drawCollectionCommand draws from collectionSyntax. With oneKey, all keys of a command on
// collections are the same.
func drawCollectionCommand(draw *rand.Rand, oneKey bool) []string {
	return drawFromSyntax(draw, collectionSyntax, oneKey)
}

func drawFromSyntax(draw *rand.Rand, syntax string, oneKey bool) (args []string) {
	pick := func(choices, separator string) string {
		all := strings.Split(choices, separator)
		return all[draw.IntN(len(all))]
	}
	key := ""
	fill := func(name string) string {
		switch keys := keyPlaceholders[name]; {
		case keys == "":
			return pick(placeholders[name], "|")
		case oneKey && key != "" && name != "<key>":
		case draw.IntN(15) == 0 && name != "<sketch>":
			key = pick(keyPlaceholders["<key>"], "|")
		default:
			key = pick(keys, "|")
		}
		return key
	}
	for word := range strings.FieldsSeq(pick(syntax, "\n")) {
		repeats := 1
		switch word[len(word)-1] {
		case '?':
			repeats = draw.IntN(2)
		case '*':
			repeats = draw.IntN(4) * draw.IntN(5)
		}
		for range repeats {
			args = append(args, strings.Split(placeholder.ReplaceAllStringFunc(pick(strings.TrimRight(word, "?*"), "|"), fill), ",")...)
		}
	}
	return args
}

var (
	unordered = regexp.MustCompile(`^(SMEMBERS|SPOP|SSCAN|SUNION|SINTER|SDIFF|.RAND.*|ZSCAN)$`)
	scoreLine = regexp.MustCompile(`(\$\d+\r\n|,)(-?\d[\d.e+-]*)\r\n`)
)

// normalize removes what may differ in a reply: the order of a set, and the digits of a score, of
// which Redis 7.0 prints 17 and later versions as few as possible.
func normalize(name, reply string) string {
	if name[0] == 'Z' {
		reply = scoreLine.ReplaceAllStringFunc(reply, func(line string) string {
			score, _ := strconv.ParseFloat(scoreLine.FindStringSubmatch(line)[2], 64)
			return fmt.Sprintf("%c%v\r\n", line[0], score)
		})
	}
	if unordered.MatchString(name) {
		return strings.Join(slices.Sorted(strings.Lines(reply)), "")
	}
	return reply
}

// compareCollections sends the same commands to a redis-server and to ours.
func compareCollections(t *testing.T, protocol uint64, oneKey bool, ours func(args []string) string) {
	theirs := dialRaw(t, "tcp", redisServer(t))
	theirs.do(t, "HELLO", fmt.Sprint(protocol))
	draw := rand.New(rand.NewPCG(*drawSeed, uint64(crc32.ChecksumIEEE([]byte(t.Name())))))
	for i := range draws(4_000) {
		args := drawCollectionCommand(draw, oneKey)
		if strings.HasPrefix(args[0], "SORT") {
			// Redis's SORT fails on the stale errno of an earlier 1e999. Parsing a score resets it.
			theirs.do(t, "ZADD", "missing", "XX", "1", "a")
		}
		want, got := theirs.do(t, args...), ours(args)
		if normalize(args[0], got) != normalize(args[0], want) {
			t.Fatalf("seed %d, command %d, %q: got %q, want %q", *drawSeed, i, args, got, want)
		}
		if strings.HasPrefix(want, "-WRONGTYPE") && draw.IntN(3) == 0 { // or keys would keep the wrong type for long
			theirs.do(t, "DEL", args[1])
			ours([]string{"DEL", args[1]})
		}
	}
}

func TestCollectionsMatchRedis(t *testing.T) {
	t.Parallel()
	for _, protocol := range []uint64{2, 3} {
		for _, inMulti := range []bool{false, true} {
			t.Run(fmt.Sprintf("RESP%d,multi=%t", protocol, inMulti), func(t *testing.T) {
				t.Parallel()
				c := dialRaw(t, "tcp", start(t, newFake(t), Config{}))
				c.do(t, "HELLO", fmt.Sprint(protocol))
				compareCollections(t, protocol, protocol == 2, func(args []string) string {
					if !inMulti {
						return c.do(t, args...)
					}
					c.do(t, "MULTI")
					if queued := c.do(t, args...); queued[0] == '-' {
						c.do(t, "DISCARD")
						return queued
					}
					return strings.TrimPrefix(c.do(t, "EXEC"), "*1\r\n")
				})
			})
		}
	}
}

// mapKeyspace is a command.Keyspace of any number of keys.
type mapKeyspace struct {
	command.Plain
	entries map[string]*kv.Entry
}

func newMapKeyspace() mapKeyspace { return mapKeyspace{entries: map[string]*kv.Entry{}} }

func (mapKeyspace) Now() int64                   { return 1 }
func (mapKeyspace) Random(n int) int             { return rand.IntN(n) }
func (mapKeyspace) Reserve(int) error            { return nil }
func (m mapKeyspace) Get(key []byte) *kv.Entry   { return m.entries[string(key)] }
func (m mapKeyspace) Set(key []byte, e kv.Entry) { m.entries[string(key)] = &e }
func (m mapKeyspace) Delete(key []byte)          { delete(m.entries, string(key)) }

func TestHandlersMatchRedisAcrossKeys(t *testing.T) {
	t.Parallel()
	ks, commands := newMapKeyspace(), newTable()
	compareCollections(t, 3, false, func(words []string) string {
		args := bytes.Split([]byte(strings.Join(words, " ")), []byte(" "))
		r, err := commands.Find(args)
		if err != nil {
			return string(resp.Fail(err).AppendAs(nil, true))
		}
		return string(r.data.Run(ks, args).AppendAs(nil, true))
	})
}

func TestHyperLogLogMatchesRedis(t *testing.T) {
	t.Parallel()
	theirs, ours := dialRaw(t, "tcp", redisServer(t)), dialRaw(t, "tcp", start(t, newFake(t), Config{}))
	copyTo := func(to, from *raw) {
		_, value, _ := strings.Cut(from.do(t, "GET", "k"), "\r\n")
		to.do(t, "SET", "copy", strings.TrimSuffix(value, "\r\n"))
	}
	for total := 0; total < 200_000; {
		args := []string{"PFADD", "k"}
		for range total/3 + 1 {
			total++
			args = append(args, strings.Repeat("x", total%19)+strconv.Itoa(total))
		}
		if got, want := ours.do(t, args...), theirs.do(t, args...); got != want {
			t.Fatalf("PFADD up to %d: got %q, want %q", total, got, want)
		}
		copyTo(ours, theirs)
		copyTo(theirs, ours)
		counts := []string{theirs.do(t, "PFCOUNT", "k"), ours.do(t, "PFCOUNT", "k"), theirs.do(t, "PFCOUNT", "copy"), ours.do(t, "PFCOUNT", "copy")}
		if slices.Min(counts) != slices.Max(counts) || ours.do(t, "STRLEN", "k") != theirs.do(t, "STRLEN", "k") {
			t.Fatalf("%d elements: counts %q, or the sizes differ", total, counts)
		}
	}
}
