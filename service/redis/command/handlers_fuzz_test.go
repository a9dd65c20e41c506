package command

import (
	"bytes"
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/stream"
	"github.com/thunderdb/thunderdb/kv"
)

// handlerSetup creates a key of every type.
const handlerSetup = `SET s hello;SET t 12;RPUSH l 3 1 2;SADD e a b c;HSET h a 1 b 2;ZADD z 1 a 2 b;PFADD p a;GEOADD g 13 38 a 15 37 b
XADD x 1-1 a b;XADD x 2-1 a b;XADD x 3-1 a b;XGROUP CREATE x g 0;XREADGROUP GROUP g c COUNT 2 STREAMS x >`

// handlerCalls are valid after handlerSetup.
const handlerCalls = `XADD x MAXLEN ~ 1 LIMIT 1 9-1 a b;XTRIM x MINID ~ 2 LIMIT 1;XSETID x 9 ENTRIESADDED 9 MAXDELETEDID 1;XDEL x 1-1
XRANGE x 1 9 COUNT 1;XREVRANGE x 9 1 COUNT 1;XREAD COUNT 1 STREAMS x 0;XREADGROUP GROUP g c COUNT 1 STREAMS x 0;XACK x g 1-1
XPENDING x g IDLE 0 0 9 5 c;XCLAIM x g d 0 1-1 IDLE 1 TIME 1 RETRYCOUNT 1 FORCE LASTID 3;XAUTOCLAIM x g d 0 0 COUNT 1
XGROUP SETID x g 1 ENTRIESREAD 1;XGROUP CREATE x n 1 ENTRIESREAD 1;XINFO STREAM x FULL COUNT 1
GEOSEARCH g FROMLONLAT 14 37 BYBOX 400 400 km ASC COUNT 1 WITHDIST;GEOSEARCHSTORE o g FROMMEMBER a BYRADIUS 400 km COUNT 1 ANY STOREDIST
GEORADIUS g 14 37 400 km COUNT 1 STORE o;GEOADD g 1 1 c;ZADD g 1 a
SORT l BY h->a LIMIT 1 1 GET # DESC STORE o;SORT z BY nosort LIMIT 1 1 DESC;SORT l LIMIT 1 1;LCS s t IDX MINMATCHLEN 1;BITOP XOR o s t;PFMERGE o p
ZUNIONSTORE o 2 z e WEIGHTS 1 2 AGGREGATE SUM;ZINTER 2 z e WEIGHTS 1 2 WITHSCORES;ZDIFF 2 z e;ZINTERCARD 2 z e LIMIT 1;SINTERCARD 2 e e LIMIT 1
ZRANGESTORE o z 0 9 BYSCORE LIMIT 1 1;ZRANGE z 9 0 BYSCORE REV LIMIT 1 1;ZRANGE z 0 1 REV;LMPOP 2 o l LEFT COUNT 1;ZMPOP 2 o z MIN COUNT 1;BLMPOP 1 1 l LEFT COUNT 1
LPOS l 1 RANK 1 COUNT 1 MAXLEN 1;LREM l 1 1;LTRIM l 0 1;LRANGE l 0 1;LSET l 0 a;LPOP l 1;SPOP e 1;SRANDMEMBER e 1;HRANDFIELD h 1 WITHVALUES;ZRANDMEMBER z 1 WITHSCORES
HSCAN h 0 COUNT 1;HEXPIRE h 9 FIELDS 1 a;HSETEX h PXAT 9 FIELDS 1 a 1;HGETEX h EX 9 FIELDS 1 a;HINCRBYFLOAT h a 1;ZINCRBY z 1 a;ZREMRANGEBYRANK z 0 1
SETRANGE s 1 a;GETRANGE s 0 1;BITCOUNT s 0 1 BIT;BITPOS s 1 0 1 BIT;BITFIELD s INCRBY i64 1 1;SETBIT s 1 1;EXPIRE s 1
XGROUP DELCONSUMER x g c;XGROUP CREATECONSUMER x g d;XGROUP DESTROY x g;GEODIST g a b km;GEORADIUSBYMEMBER g a 400 km STOREDIST o
RENAME x o;COPY x g REPLACE;LMOVE l o LEFT RIGHT;SMOVE e o a;SDIFFSTORE e e o;MSETNX o a q b;DEL x g`

// handlerFollowUps use what the calls have left behind.
const handlerFollowUps = `XINFO STREAM x FULL;XINFO GROUPS x;XINFO CONSUMERS x g;XADD x * a b;XPENDING x g - + 9;DUMP x;DUMP h;GEOPOS g a;GEOHASH g a;ZRANGE o 0 -1`

func splitCalls(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ';' || r == '\n' })
}

// auditedKeys is a Keyspace with little memory and seeded random numbers.
type auditedKeys struct {
	*pagedKeys
	random *rand.Rand
}

func (k auditedKeys) Random(n int) int { return k.random.IntN(n) }

func (auditedKeys) Reserve(size int) error {
	if size > 1<<20 {
		return errors.New("OOM no memory")
	}
	return nil
}

// run runs a call unless its name or arity is wrong, and checks the rules of [Handler] and [Keyspace].
func (k auditedKeys) run(t *testing.T, call string) {
	args := bytes.Fields([]byte(call))
	if len(args) == 0 {
		return
	}
	commands := commandsByName()
	cmd, err := commands.Find(args)
	if err != nil {
		return
	}
	before := maps.Clone(k.entries)
	values := map[string]string{}
	for key, e := range before {
		values[key] = string(e.Value)
	}
	writes := k.writes + k.pages.Writes

	reply := cmd.Run(k, args).AppendAs(nil, false)

	_, store := cmd.SortKeys(args) // STORE turns a read into a write.
	mayWrite := (cmd.Access != Read || store != nil) && reply[0] != '-'
	if wrote := k.writes+k.pages.Writes != writes; wrote && !mayWrite {
		t.Fatalf("%q wrote and replied %q, want no write from a read or a failed command", call, reply)
	}
	for key, old := range before {
		if string(old.Value) != values[key] {
			t.Fatalf("%q changed the old value of %q in place, want a copy", call, key)
		}
	}
	for _, key := range changedKeys(before, k.entries) {
		if !declaresKey(cmd, args, key) {
			t.Fatalf("%q changed %q, want changes only to the keys that it declares", call, key)
		}
		if err := k.validate(key); err != nil {
			t.Fatalf("after %q, key %q: %v; want a valid collection", call, key, err)
		}
	}
}

func changedKeys(before, after map[string]*kv.Entry) []string {
	all := maps.Clone(before)
	maps.Copy(all, after)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(key string) bool { return before[key] == after[key] })
}

func declaresKey(cmd *Command, args [][]byte, key string) bool {
	for declared := range cmd.Keys.Of(args) {
		if string(declared) == key {
			return true
		}
	}
	_, store := cmd.SortKeys(args)
	return string(store) == key
}

// validate returns an error if a key holds a collection that an import would reject.
func (k auditedKeys) validate(key string) error {
	e := k.entries[key]
	if e == nil {
		return nil
	}
	typ := collection.TypeOf(e.ContentType)
	if typ == collection.String {
		return nil
	}
	all, err := elementsToDump(k.pagedKeys, []byte(key), typ)
	if err != nil {
		return err
	}
	elements := slices.Collect(all)
	if typ == collection.Stream {
		return stream.Validate(elements)
	}
	_, err = collection.Encode(typ, elements)
	return err
}

// auditCalls runs calls on keys of every type, with collections that are inline and with collections in pages.
func auditCalls(t *testing.T, calls string) {
	for _, inlineBytes := range []int{math.MaxInt, 1} {
		keys := auditedKeys{pagedKeys: newPagedKeys(inlineBytes, 128), random: rand.New(rand.NewPCG(1, 1))}
		for _, call := range splitCalls(handlerSetup) {
			runLine(t, keys, call)
		}
		for _, call := range splitCalls(calls + ";" + handlerFollowUps) {
			keys.run(t, call)
		}
	}
}

func TestHandlersKeepTheirRulesWithExtremeNumbers(t *testing.T) {
	t.Parallel()
	extremes := strings.Fields(`0 -1 2147483648 4611686018427387904 -4611686018427387904 9223372036854775807 -9223372036854775807
		-9223372036854775808 18446744073709551615 18446744073709551615-18446744073709551615 inf -inf nan 1e308`)
	for _, call := range splitCalls(handlerCalls) {
		for i, arg := range strings.Fields(call) {
			if isNumber := '0' <= arg[0] && arg[0] <= '9'; !isNumber {
				continue
			}
			args := strings.Fields(call)
			for _, extreme := range extremes {
				args[i] = extreme
				changed := strings.Join(args, " ")
				t.Run(changed, func(t *testing.T) { auditCalls(t, changed) })
			}
		}
	}
}

// FuzzHandlers runs sequences of commands, including those on streams, positions and several keys.
func FuzzHandlers(f *testing.F) {
	for _, call := range splitCalls(handlerCalls) {
		f.Add(call)
	}
	for sequence := range strings.Lines(handlerCalls) {
		f.Add(sequence)
	}
	f.Fuzz(auditCalls)
}
