package redisapi

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// redisServer starts a redis-server for the test, and returns its address.
func redisServer(t *testing.T) string {
	t.Helper()
	return testenv.Redis().Start(t).Addr
}

// raw is a connection that returns replies in their wire format.
type raw struct {
	net.Conn
	in *bufio.Reader
}

func dialRaw(t *testing.T, network, addr string) *raw {
	t.Helper()
	c, err := net.Dial(network, addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return &raw{c, bufio.NewReader(c)}
}

func (r *raw) send(t *testing.T, args ...string) {
	t.Helper()
	r.sendAll(t, [][]string{args})
}

// sendAll sends a pipeline in one write.
func (r *raw) sendAll(t *testing.T, commands [][]string) {
	t.Helper()
	var b strings.Builder
	for _, args := range commands {
		fmt.Fprintf(&b, "*%d\r\n", len(args))
		for _, arg := range args {
			fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(arg), arg)
		}
	}
	if _, err := io.WriteString(r, b.String()); err != nil {
		t.Fatal(err)
	}
}

// reply returns the next reply as text.
func (r *raw) reply(t *testing.T) string {
	t.Helper()
	line, err := r.in.ReadString('\n')
	if err != nil {
		t.Fatalf("read a reply: got %q, %v; want a complete line", line, err)
	}
	n, _ := strconv.Atoi(strings.TrimSpace(line[1:]))
	switch line[0] {
	case '$', '=':
		if n < 0 {
			return line
		}
		text := make([]byte, n+2)
		if _, err := io.ReadFull(r.in, text); err != nil {
			t.Fatal(err)
		}
		return line + string(text)
	case '%':
		n *= 2
		fallthrough
	case '*', '~', '>':
		for range n {
			line += r.reply(t)
		}
	}
	return line
}

func (r *raw) do(t *testing.T, args ...string) string {
	t.Helper()
	r.send(t, args...)
	return r.reply(t)
}

// drawSeed is fixed by default, because Redis has rare bugs of its own.
var drawSeed = flag.Uint64("seed", 1, "of the commands that are compared with Redis's")

// draws returns how many random commands or scripts a test compares with Redis, given the number for make soak.
func draws(most int) int {
	if testing.Short() {
		return most / 8
	}
	return testenv.Scale(most/2, most)
}

// alike reports whether two replies are the same. Times may differ by lag, the longest that one server has
// run a command after the other, and by the second that may have begun between them.
func alike(got, want, command string, lag time.Duration) bool {
	timed := command == "TTL" || command == "EXPIRETIME" || command == "EXEC"
	return slices.EqualFunc(strings.Split(got, "\r\n"), strings.Split(want, "\r\n"), func(a, b string) bool {
		var x, y int64
		_, err := fmt.Sscanf(a+b, ":%d:%d", &x, &y)
		return a == b || timed && err == nil && min(x, y) > 0 && max(x, y)-min(x, y) <= 1+int64(lag/time.Second)
	})
}

func TestRepliesToRandomCommandsMatchRedis(t *testing.T) {
	t.Parallel()
	redisAddr := redisServer(t)
	addr := start(t, newFake(t), Config{})
	seed := *drawSeed
	draw := rand.New(rand.NewPCG(seed, 0))
	var lag time.Duration
	for _, protocol := range []string{"2", "3"} {
		theirs, ours := dialRaw(t, "tcp", redisAddr), dialRaw(t, "tcp", addr)
		theirs.do(t, "HELLO", protocol)
		ours.do(t, "HELLO", protocol)
		wrong, loose := 0, false // loose is set if the transaction has a command that stricter covers.
		for range draws(5_000) {
			args := drawCommand(draw)
			began := time.Now()
			want, got := theirs.do(t, args...), ours.do(t, args...)
			lag = max(lag, time.Since(began))
			if args[0] == "MULTI" {
				loose = false
				if want[0] == '-' { // Since Valkey 8, a nested MULTI aborts the transaction.
					theirs.do(t, "DISCARD")
					ours.do(t, "DISCARD")
				}
			}
			loose = loose || want == "+QUEUED\r\n" && stricter("-", ":", args[0])
			if !alike(got, want, args[0], lag) && !stricter(got, want, args[0]) && (!loose || args[0] != "EXEC") {
				t.Errorf("seed %d, RESP%s: %q: %q, want %q", seed, protocol, args, got, want)
				if len(args) > 1 {
					t.Logf("the key holds %q, there %q", ours.do(t, "GET", args[1]), theirs.do(t, "GET", args[1]))
				}
				wrong++
				if wrong > 12 {
					return
				}
				for _, both := range []*raw{theirs, ours} {
					both.do(t, "DISCARD")
					both.do(t, "FLUSHALL")
				}
			}
		}
	}
}

func TestWatchDetectsTheSameChangesAsRedis(t *testing.T) {
	t.Parallel()
	redisAddr := redisServer(t)
	addr := start(t, newFake(t), Config{})
	seed := *drawSeed
	draw := rand.New(rand.NewPCG(seed, 0))
	watchers := []*raw{dialRaw(t, "tcp", redisAddr), dialRaw(t, "tcp", addr)}
	changers := []*raw{dialRaw(t, "tcp", redisAddr), dialRaw(t, "tcp", addr)}
	sameDB := true
	for range draws(5_000) {
		args := drawCommand(draw)
		if args[0] == "SELECT" && len(args) == 2 && (args[1] == "0" || args[1] == "1") {
			sameDB = args[1] == "0"
		}
		if slices.Contains([]string{"MULTI", "EXEC", "WATCH", "HELLO", "FLUSHALL"}, args[0]) {
			continue
		}
		key := drawKeys[draw.IntN(len(drawKeys))]
		var noticed [2]string
		for i, who := range watchers {
			who.do(t, "WATCH", key)
			before := who.do(t, "GET", key)
			changers[i].do(t, args...)
			who.do(t, "MULTI")
			who.do(t, "GET", key)
			done := who.do(t, "EXEC")
			if i == 0 && args[0] == "BITFIELD" && done != "*1\r\n"+before {
				done = "*-1\r\n" // Redis 7.0 overlooks that a value has grown for a field that then overflows
			}
			if sameDB && (args[0] == "DEL" || args[0] == "UNLINK") && slices.Contains(args, key) && before == "$-1\r\n" {
				done = "" // a documented difference: deleting a missing key writes a tombstone, unless it is claimed
			}
			noticed[i] = fmt.Sprintf("%q from %q", done, before)
		}
		if noticed[0] != noticed[1] {
			t.Errorf("seed %d: EXEC watching %s after %q: got %s, want %s", seed, key, args, noticed[1], noticed[0])
		}
	}
}

// stricter reports whether got is an error that may differ from Redis 7.0's reply. That version validates some
// commands' arguments only if the key exists, while later versions always do. It may also find another error first.
func stricter(got, want, command string) bool {
	return got[0] == '-' && (command == "BITPOS" || command == "BITCOUNT" || want[0] != '-' && command == "GETEX")
}

var drawKeys = []string{"a", "b", "c", "d"}

// drawCommand returns a random command with mostly valid arguments, whose reply does not depend on elapsed time.
func drawCommand(draw *rand.Rand) []string {
	pick := func(of ...string) string { return of[draw.IntN(len(of))] }
	key := func() string { return pick(drawKeys...) }
	number := func() string {
		return pick("0", "1", "-1", "2", "5", "-3", "7", "8", "9", "17", "100", "-100", "9223372036854775807", "-9223372036854775808", "x", "", "01", "1.5")
	}
	small := func() string {
		return pick("0", "1", "-1", "2", "-2", "3", "4", "5", "6", "-7", "10", "23", "-90", "y")
	}
	value := func() string {
		return pick("", "a", "hello", "10", "-5", "3.25", "1e3", "\x00\xff\x0f", "\xff\xff\xff", "\x00\x00", "foobar", "9223372036854775807", "0.1", number())
	}
	unit := func() string { return pick("BYTE", "BIT", "bit", "BIZ") }
	far := func() string { return pick("100000", "0", "-1", "99999999999999999", "x") }
	some := func(words ...string) []string { // picks up to two of them
		var chosen []string
		for range draw.IntN(3) {
			chosen = append(chosen, words[draw.IntN(len(words))])
		}
		return chosen
	}
	field := func() []string {
		kind, at := pick("u", "i")+pick("1", "2", "5", "8", "13", "31", "63", "64", "65", "x"), pick("0", "1", "7", "#1", "#2", "30", "-1", "#x")
		switch draw.IntN(4) {
		case 0:
			return []string{"GET", kind, at}
		case 1:
			return []string{"SET", kind, at, pick("0", "-1", "127", "-128", "-70000", "9223372036854775807", "x")}
		case 2:
			return []string{"INCRBY", kind, at, number()}
		}
		return []string{"OVERFLOW", pick("WRAP", "SAT", "FAIL", "sat", "no")}
	}
	commands := []func() []string{
		func() []string { return []string{"SET", key(), value()} },
		func() []string { return []string{"SET", key(), value()} },
		func() []string { return []string{"SET", key(), value()} },
		func() []string {
			return append([]string{"SET", key(), value()}, some("NX", "XX", "GET", "KEEPTTL", "ex", "100000", "PX", "100000000", "pxat", "99999999999999", "0")...)
		},
		func() []string { return []string{"GET", key()} },
		func() []string { return []string{"SETNX", key(), value()} },
		func() []string { return []string{"SETEX", key(), far(), value()} },
		func() []string { return []string{"PSETEX", key(), far(), value()} },
		func() []string { return []string{"GETSET", key(), value()} },
		func() []string {
			return append([]string{"GETEX", key()}, some("PERSIST", "EX", "100000", "pxat", "99999999999999", "-1")...)
		},
		func() []string { return []string{"GETDEL", key()} },
		func() []string { return []string{"MGET", key(), key(), key()} },
		func() []string { return []string{"MSET", key(), value(), key(), value()} },
		func() []string { return []string{"APPEND", key(), value()} },
		func() []string { return []string{"STRLEN", key()} },
		func() []string { return []string{"GETRANGE", key(), small(), small()} },
		func() []string { return []string{"SETRANGE", key(), small(), value()} },
		func() []string { return []string{"INCR", key()} },
		func() []string { return []string{"DECR", key()} },
		func() []string { return []string{"INCRBY", key(), number()} },
		func() []string { return []string{"DECRBY", key(), number()} },
		func() []string {
			return []string{"INCRBYFLOAT", key(), pick(number(), "0.1", "-0.3", "1e5", "3.0e-2", "inf", "nan", " 1")}
		},
		func() []string { return []string{"SETBIT", key(), small(), pick("0", "1", "2")} },
		func() []string { return []string{"GETBIT", key(), small()} },
		func() []string { return []string{"BITCOUNT", key()} },
		func() []string { return []string{"BITCOUNT", key(), small(), small()} },
		func() []string { return []string{"BITCOUNT", key(), small(), small(), unit()} },
		func() []string { return []string{"BITPOS", key(), pick("0", "1", "2")} },
		func() []string { return []string{"BITPOS", key(), pick("0", "1"), small()} },
		func() []string { return []string{"BITPOS", key(), pick("0", "1"), small(), small()} },
		func() []string { return []string{"BITPOS", key(), pick("0", "1"), small(), small(), unit()} },
		func() []string { return append(append([]string{"BITFIELD", key()}, field()...), field()...) },
		func() []string { return append(append([]string{"BITFIELD", key()}, field()...), field()...) },
		func() []string { return append([]string{"BITFIELD_RO", key()}, field()...) },
		func() []string { return []string{pick("DEL", "UNLINK", "EXISTS", "TOUCH"), key(), key()} },
		func() []string { return []string{"TYPE", key()} },
		func() []string { return []string{pick("RENAME", "RENAMENX"), key(), key()} },
		func() []string {
			return append([]string{"COPY", key(), key()}, some("REPLACE", "DB", "0", "1", "x")...)
		},
		func() []string { return []string{"MOVE", key(), pick("0", "1", "16", "x")} },
		func() []string { return []string{"MSETNX", key(), value(), key(), value()} },
		func() []string {
			return []string{"BITOP", pick("AND", "or", "XOR", "NOT", "no"), key(), key(), key(), key()}
		},
		func() []string { return []string{"BITOP", pick("AND", "or", "XOR", "NOT", "no"), key(), key()} },
		func() []string {
			return append([]string{"LCS", key(), key()}, some("LEN", "IDX", "WITHMATCHLEN", "MINMATCHLEN", "2")...)
		},
		func() []string { return []string{"LCS", key(), key(), "IDX", "WITHMATCHLEN"} },
		func() []string {
			return append([]string{"RESTORE", key(), pick("0", "-1", "x"), "no dump"}, some("REPLACE", "ABSTTL", "IDLETIME", "FREQ", "1", "-1")...)
		},
		func() []string {
			return append([]string{pick("EXPIRE", "PEXPIRE"), key(), far()}, some("NX", "XX", "zz")...)
		},
		func() []string {
			return append([]string{pick("EXPIREAT", "PEXPIREAT"), key(), pick("99999999999", "88888888888888", "1", "-5", "9223372036854775807")}, some("NX", "XX", "GT", "LT")...)
		},
		func() []string { return []string{"PERSIST", key()} },
		func() []string { return []string{"TTL", key()} },
		func() []string { return []string{"EXPIRETIME", key()} },
		func() []string { return []string{"OBJECT", pick("nothing", "freq"), key()} },
		func() []string { return []string{pick("MULTI", "EXEC", "EXEC", "EXEC", "DISCARD", "UNWATCH", "WATCH")} },
		func() []string { return []string{"SELECT", pick("0", "1", "-1", "x", "99")} },
		func() []string { return []string{"CLIENT", "SETNAME", pick("me", "", "a b")} },
		func() []string { return []string{"CLIENT", "GETNAME"} },
		func() []string { return []string{"CLIENT", "NO-EVICT", pick("on", "OFF", "x")} },
		func() []string { return []string{"CONFIG", "GET", pick("save", "appendonl?", "none", "[st][ai]v*e*")} },
		func() []string {
			return append([]string{"COMMAND", "GETKEYS", pick("GET", "MSET", "DEL", "PING", "nosuch")}, some("a", "refcount", "b", "c")...)
		},
		func() []string { return []string{"SCAN", "0", pick("COUNT", "zz"), pick("0", "x", "-1")} },
		func() []string { return []string{"SCAN", "0", "TYPE", pick("list", "hash")} },
		func() []string { return []string{"SCAN", "0", "COUNT", "1000", "TYPE", "STRING", "MATCH", key()} },
		func() []string {
			return append([]string{"CLIENT", "LIST", pick("TYPE", "ID", "zz")}, some("replica", "999", "x")...)
		},
		func() []string {
			return append([]string{"COMMAND", "LIST", pick("FILTERBY", "zz")}, some("MODULE", "x")...)
		},
		func() []string {
			return []string{"COMMAND", "LIST", "FILTERBY", pick("PATTERN", "MODULE", "zz"), pick("MSETN*", "none")}
		},
		func() []string { return []string{"WAIT", pick("0", "-1", "x"), pick("0", "1", "-1", "x")} },
		func() []string {
			return append([]string{"MEMORY", "USAGE", pick("none", "nosuch")}, some("SAMPLES", "-1", "x", "zz")...)
		},
		func() []string { return []string{"SCAN", "x"} },
		func() []string { return []string{"HELLO", pick("1", "4", "x")} },
		func() []string { return []string{"HELLO", pick("2", "3"), pick("AUTH", "SETNAME", "zz")} },
		func() []string {
			return []string{pick("DBSIZE", "TIME", "FLUSHALL", "KEYS", "INFO"), key(), key(), key()}
		},
		func() []string { return []string{pick("PING", "ECHO", "nosuch", "TTL", "SET", "object", "config|get")} },
		func() []string { return []string{pick("PING", "ECHO", "nosuch", "INCR"), small(), small()} },
	}
	return commands[draw.IntN(len(commands))]()
}
