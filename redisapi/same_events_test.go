package redisapi

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/watch/notify"
	"github.com/thunderdb/thunderdb/test/testkit/fakenode"
	"github.com/thunderdb/thunderdb/txn"
)

// notifying is a node with keyspace notifications. It reaps no keys.
type notifying struct {
	*fake
	bus *notify.Bus
}

func startNotifying(t *testing.T, inline int, flags string) (addr string) {
	bus := notify.NewBus(hclog.NewNullLogger())
	f := newFakeWith(t, fakenode.Options{Transactions: txn.Config{Inline: collection.Limits{Soft: inline}}, Notifications: bus})
	n := &notifying{fake: f, bus: bus}
	server := New(Config{NotifyKeyspaceEvents: flags}, n, hclog.NewNullLogger())
	f.deliver = func(message *kv.Op) int {
		if notify.HasEvents(message) { // among those of a script
			bus.Receive(message)
			return 0
		}
		return server.Deliver(message)
	}
	bus.Attach(n)
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = bus.Run(ctx) })
	t.Cleanup(func() {
		stop()
		running.Wait()
	})
	return serve(t, server)
}

func (n *notifying) Engines() service.Engines {
	return service.Engines{Transactions: n.Layer, Notifications: n.bus}
}

func (n *notifying) PublishTo(_ context.Context, _ string, messages []kv.Op) error {
	for i := range messages {
		n.bus.Receive(&messages[i])
	}
	return nil
}

func (*notifying) Peek(context.Context, []byte) (kv.Entry, error)             { return kv.Entry{}, kv.ErrNotFound }
func (*notifying) ScanStore(context.Context, int, func(*kv.Entry) bool) error { return nil }
func (*notifying) Members() ([]string, int)                                   { return []string{"n1"}, 0 }
func (*notifying) Coordinates([]byte) bool                                    { return true }
func (*notifying) Partitions() int                                            { return 1 }
func (*notifying) Name() string                                               { return "n1" }
func (*notifying) Now() int64                                                 { return time.Now().UnixMilli() }
func (*notifying) Passed() int64                                              { return time.Now().UnixMilli() }

// observed is a server with a client and a subscriber to all its events.
type observed struct{ client, subscriber *raw }

// observeBoth returns ThunderDB and Redis.
func observeBoth(t *testing.T, inline int, flags string) (ours, theirs observed) {
	addr, redisAddr := startNotifying(t, inline, flags), redisServer(t)
	ours = observed{dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)}
	theirs = observed{dialRaw(t, "tcp", redisAddr), dialRaw(t, "tcp", redisAddr)}
	theirs.client.do(t, "CONFIG", "SET", "notify-keyspace-events", flags)
	for _, o := range []observed{ours, theirs} {
		o.subscriber.do(t, "PSUBSCRIBE", "*")
	}
	return ours, theirs
}

// pipeline sends commands in one write, and returns their replies.
func (o observed) pipeline(t *testing.T, commands [][]string) (replies []string) {
	var request []byte
	for _, args := range commands {
		request = fmt.Appendf(request, "*%d\r\n", len(args))
		for _, arg := range args {
			request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(arg), arg)
		}
	}
	if _, err := o.client.Write(request); err != nil {
		t.Fatal(err)
	}
	for range commands {
		replies = append(replies, o.client.reply(t))
	}
	return replies
}

// events returns the messages since its last call, up to those of a write that it adds.
func (o observed) events(t *testing.T) (events []string) {
	o.client.do(t, "SETEX", "marker", "1000", "v")
	for {
		lines := strings.Split(o.subscriber.reply(t), "\r\n")
		switch event := lines[6] + " " + lines[8]; {
		case strings.HasSuffix(event, ":expire marker"):
			return events
		case !strings.Contains(event, "marker"):
			events = append(events, event)
		}
	}
}

// callEach is a script that runs the commands in ARGV. Each follows its length.
const callEach = `local at, reply = 1
while at <= #ARGV do
	reply = redis.pcall(unpack(ARGV, at+1, at+ARGV[at]))
	at = at + ARGV[at] + 1
end
return reply`

// routes wrap commands in each way that they can be sent.
var routes = map[string]func(commands [][]string) [][]string{
	"pipeline": func(commands [][]string) [][]string { return commands },
	"multi": func(commands [][]string) [][]string {
		return slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}})
	},
	"script": func(commands [][]string) [][]string {
		args := []string{"EVAL", callEach, "0"}
		for _, c := range commands {
			args = append(append(args, fmt.Sprint(len(c))), c...)
		}
		return [][]string{args}
	},
}

var onKeys = sync.OnceValue(func() map[string]bool {
	names := map[string]bool{}
	for _, c := range command.All() {
		names[c.Name] = true
	}
	return names
})

// drawKeyCommand is drawCommand without the commands on connections, and those that Redis 7.0 treats differently.
func drawKeyCommand(draw *rand.Rand) []string {
	for {
		args := drawCommand(draw)
		past := slices.Contains(args, "pxat") && (slices.Contains(args, "100000") || slices.Contains(args, "100000000")) // it reports that expiry later
		// It checks the options of GETEX late, and overlooks that a field which overflows has grown its value.
		if onKeys()[strings.ToLower(args[0])] && !past && (args[0] != "GETEX" || len(args) != 3) && !slices.Contains(args, "FAIL") {
			return args
		}
	}
}

// drawEventCommand is drawCollectionCommand with more commands that create and remove keys.
func drawEventCommand(draw *rand.Rand) []string {
	const syntax = `DEL|UNLINK <key> <list>|<set>|<zset>
SORT <list>|<set> ALPHA STORE <list>
COPY <key> <key> REPLACE
MOVE <key> 1
PEXPIRE <key> 0|9999999
SET <key> v`
	if draw.IntN(12) == 0 {
		return drawFromSyntax(draw, syntax, false)
	}
	return drawCollectionCommand(draw, false)
}

func TestEventsMatchRedis(t *testing.T) {
	t.Parallel()
	for route, wrap := range routes {
		for _, family := range []string{"strings", "collections", "pages", "streams", "geo", "pops"} {
			if family == "pops" && route != "multi" { // they would block, and Redis 7.0 refuses them in scripts
				continue
			}
			t.Run(route+","+family, func(t *testing.T) {
				t.Parallel()
				ours, theirs := observeBoth(t, map[string]int{"pages": 16}[family], "KEAn")
				draw, newest := rand.New(rand.NewPCG(*drawSeed, uint64(crc32.ChecksumIEEE([]byte(t.Name()))))), 0
				next := map[string]func() []string{
					"strings":     func() []string { return drawKeyCommand(draw) },
					"collections": func() []string { return drawEventCommand(draw) },
					"pages":       func() []string { return drawEventCommand(draw) },
					"streams":     func() []string { return drawStreamCommand(draw, &newest, []string{"x", "x", "y"}) },
					"geo":         func() []string { return drawGeoCommand(draw) },
					"pops":        func() []string { return drawFromSyntax(draw, blockingSyntax, false) },
				}[family]
				for i := range draws(200) {
					commands := [][]string{next()}
					for family != "streams" && draw.IntN(2) == 0 {
						commands = append(commands, next())
					}
					ours.pipeline(t, wrap(commands))
					theirs.client.do(t, "ZADD", "missing", "XX", "1", "a") // see compareCollections
					replies := theirs.pipeline(t, wrap(commands))
					if last := replies[len(replies)-1]; family == "streams" && strings.TrimPrefix(last, "*1\r\n")[0] != '-' {
						createConsumer(t, theirs.client, commands[0])
					}
					got, want := ours.events(t), theirs.events(t)
					if commands[0][0] == "XREADGROUP" { // createConsumer changes the order
						slices.Sort(got)
						slices.Sort(want)
					}
					if !slices.Equal(got, want) {
						t.Fatalf("seed %d, step %d, %q:\n got %q\nwant %q", *drawSeed, i, commands, got, want)
					}
				}
			})
		}
	}
}

func TestRareEventsMatchRedis(t *testing.T) {
	t.Parallel()
	const lines = `GET a|MGET a b|EXISTS a a|TTL a|TYPE a|STRLEN a|LRANGE a 0 1|HGET a f|SUNION a b|XRANGE a - +|ZSCORE a m
GETSET a 1|GETDEL b|GETEX b|SET c 1 GET|SET d 1 NX|INCR e|LPOP f|DEL g|EXPIRE g 5
SADD s m|SUNIONSTORE t s none|SINTERSTORE t none|COPY none x|BITOP OR x none a|PFMERGE p none
RESTORE r 0 DUMP|RESTORE r 5000000 DUMP REPLACE|RESTORE r 1 DUMP REPLACE ABSTTL|RESTORE r 1 DUMP ABSTTL
SET k v|EXPIRE k 100|PEXPIRE k 100000|PERSIST k|TTL k|GETEX k PXAT 1|GET k
HSET h f v|HSET h f v|HINCRBY h n 0|HINCRBY h n 0|RPUSH l a|LSET l 0 a|LTRIM l 0 -1|LMOVE l l LEFT LEFT|ZINCRBY z 0 m|ZINCRBY z 0 m
SET m 1|DEL m|SET m 2|PUBLISH channel message
SET old v PXAT 5
SELECT 3|SET k v|MOVE k 4|SADD s m|COPY s s DB 5|SELECT 0`
	for route, wrap := range routes {
		t.Run(route, func(t *testing.T) {
			t.Parallel()
			ours, theirs := observeBoth(t, 0, "EAnm")
			theirs.client.do(t, "SET", "marker", "v")
			_, dump, _ := strings.Cut(strings.TrimSuffix(theirs.client.do(t, "DUMP", "marker"), "\r\n"), "\r\n")
			for line := range strings.Lines(lines) {
				var commands [][]string
				for text := range strings.SplitSeq(line, "|") {
					commands = append(commands, strings.Fields(text))
					if args := commands[len(commands)-1]; args[0] == "RESTORE" {
						args[3] = dump
					}
				}
				ours.pipeline(t, wrap(commands))
				theirs.pipeline(t, wrap(commands))
				theirs.client.do(t, "DEL", "old") // reports its expiry
				if got, want := ours.events(t), theirs.events(t); !slices.Equal(got, want) || len(want) == 0 {
					t.Errorf("%s\n got %q\nwant %q", line, got, want)
				}
			}
		})
	}
}
