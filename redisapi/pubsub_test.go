package redisapi

import (
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
)

// until sends PING with mark, and returns everything received up to and including its reply.
func (r *raw) until(t *testing.T, mark string) (all string) {
	t.Helper()
	r.send(t, "PING", mark)
	for !strings.HasSuffix(all, mark+"\r\n") {
		all += r.reply(t)
	}
	return all
}

// Each message must also arrive in the same step as with redis-server.
func TestPubSubRepliesAndMessagesMatchRedis(t *testing.T) {
	t.Parallel()
	redisAddr := redisServer(t)
	for _, protocol := range []string{"2", "3"} {
		addr := start(t, newFake(t), Config{})
		theirs := []*raw{dialRaw(t, "tcp", redisAddr), dialRaw(t, "tcp", redisAddr)}
		ours := []*raw{dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)}
		for _, c := range slices.Concat(theirs, ours) {
			c.do(t, "HELLO", protocol)
		}
		for number, step := range []string{
			"0 UNSUBSCRIBE", "0 PUNSUBSCRIBE a b", "0 SUNSUBSCRIBE", "0 PUBLISH a 1",
			"0 SUBSCRIBE a b a", "0 PSUBSCRIBE a* c?", "0 SSUBSCRIBE a", "0 GET a", "0 INCR", "0 PING", "0 MULTI;DISCARD",
			"1 PUBLISH a hello", "1 PUBLISH abc hello", "1 PUBLISH c1 hello", "1 SPUBLISH a hello", "1 publish a", "1 PUBLISH a b c",
			"1 SUBSCRIBE a",
			"1 PUBSUB CHANNELS a", "1 PUBSUB CHANNELS b*", "1 PUBSUB CHANNELS a b", "1 PUBSUB NUMSUB", "1 PUBSUB NUMSUB a b c", "1 PUBSUB NUMPAT",
			"1 PUBSUB SHARDCHANNELS", "1 PUBSUB SHARDNUMSUB a b", "1 PUBSUB NOSUCH", "1 PUBSUB", "1 SUBSCRIBE",
			"1 UNSUBSCRIBE", "1 MULTI;SET k v;PUBLISH a in;PUBLISH a order;EXEC",
			"1 MULTI;PING x;SUBSCRIBE a;UNSUBSCRIBE a;PSUBSCRIBE z;EXEC", "1 PUNSUBSCRIBE",
			"1 CLIENT REPLY SKIP;SUBSCRIBE a;UNSUBSCRIBE a", "1 CLIENT REPLY OFF;PSUBSCRIBE a;PUNSUBSCRIBE;CLIENT REPLY ON",
			"0 UNSUBSCRIBE a none", "1 PUBLISH a hello", "0 PUNSUBSCRIBE a*", "0 PUNSUBSCRIBE", "0 GET a", "0 SUNSUBSCRIBE a", "0 UNSUBSCRIBE", "0 GET a",
			"0 SUBSCRIBE a", "0 RESET", "1 PUBLISH a hello", "0 GET a",
		} {
			client, commands, _ := strings.Cut(step, " ")
			var told [2]string
			for i, side := range [][]*raw{theirs, ours} {
				who := side[client[0]-'0']
				for command := range strings.SplitSeq(commands, ";") {
					who.send(t, strings.Fields(command)...)
				}
				mark := fmt.Sprint("mark", number)
				told[i] = who.until(t, mark) + "; " + side['1'-client[0]].until(t, mark)
			}
			if told[0] != told[1] {
				t.Errorf("RESP%s: %s: %q, want %q", protocol, step, told[1], told[0])
			}
		}
	}
}

// A write that precedes a PUBLISH must be applied before a subscriber gets the message.
func TestPipelinedPublishesAreBatchedAfterEarlierWrites(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	c := dialRaw(t, "tcp", start(t, f, Config{}))
	if _, err := io.WriteString(c, "SET a 1\r\nPUBLISH a 1\r\nPUBLISH a 2\r\nSET b 1\r\nPUBLISH b 1\r\nGET a\r\n"); err != nil {
		t.Fatal(err)
	}
	got := ""
	for range 6 {
		got += c.reply(t)
	}
	if got != "+OK\r\n:0\r\n:0\r\n+OK\r\n:0\r\n$1\r\n1\r\n" || fmt.Sprint(f.batches) != "[1 2 1 1 1]" {
		t.Errorf("pipeline: got %q in batches of %v, want OK, 0, 0, OK, 0, 1 in batches of [1 2 1 1 1]", got, f.batches)
	}
}

// It must not block other clients, and its memory must be released.
func TestSubscriberThatDoesNotReadIsDisconnected(t *testing.T) {
	t.Parallel()
	addr, ledger := startWithLedger(t)
	lazy, busy, publisher := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
	lazy.do(t, "SUBSCRIBE", "a")
	busy.do(t, "SUBSCRIBE", "a")
	text := strings.Repeat("x", 10_000)
	for receivers := ":2\r\n"; receivers == ":2\r\n"; {
		receivers = publisher.do(t, "PUBLISH", "a", text)
		if got := busy.reply(t); !strings.HasSuffix(got, text+"\r\n") {
			t.Fatalf("the reading subscriber got %.60q, want the published message", got)
		}
	}
	if err := lazy.SetReadDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, lazy); err == nil || strings.Contains(err.Error(), "timeout") {
		t.Errorf("read on the stalled subscriber's connection: got %v, want a connection error other than a timeout", err)
	}
	for limit := time.Now().Add(patience); ledger.Held(clientmem.Messages) != 0; time.Sleep(time.Millisecond) {
		if time.Now().After(limit) {
			t.Fatal("the memory of unread messages was not released")
		}
	}
}

// Subscribing needs the read permission, and publishing needs the write permission.
func TestTokenPermissionsAndPrefixesApplyToChannels(t *testing.T) {
	t.Parallel()
	const reader, writer = "fedcba9876543210fedcba9876543210", "00112233445566778899aabbccddeeff"
	var clients httpapi.Clients
	if err := clients.Set(fmt.Appendf(nil, "app sha256:%x read prefix=app/\nlog sha256:%x write prefix=log/",
		sha256.Sum256([]byte(reader)), sha256.Sum256([]byte(writer)))); err != nil {
		t.Fatal(err)
	}
	addr := start(t, newFake(t), Config{Accepts: func(shown string) bool { return shown == testToken }, Clients: &clients})
	const ok, outside, noWrite, noRead = "", "may only use channels that begin with", "lacks the write permission", "lacks the read permission"
	for _, test := range []struct{ token, command, refusal string }{
		{reader, "SUBSCRIBE app/a", ok},
		{reader, "SUBSCRIBE app/a b", outside},
		{reader, "PSUBSCRIBE app/*", ok},
		{reader, "PSUBSCRIBE ap*", outside},
		{reader, "SSUBSCRIBE b", outside},
		{reader, "SUBSCRIBE __keyspace@3__:app/a", ok},
		{reader, "SUBSCRIBE __keyevent@0__:expired", ok},
		{reader, "PSUBSCRIBE __keyspace@*__:app/*", ok},
		{reader, "SUBSCRIBE __keyspace@0__:ap", outside},
		{reader, "PSUBSCRIBE __keyspace@0__:log/*", outside},
		{reader, "PSUBSCRIBE ?*", outside},
		{reader, "SUBSCRIBE __keys", outside},
		{reader, "SSUBSCRIBE __keyspace@0__:app/a", outside},
		{reader, "PUBSUB CHANNELS __keyspace@0__:*", outside},
		{writer, "SUBSCRIBE __keyspace@0__:log/a", noRead},
		{writer, "PUBLISH __keyspace@0__:log/a set", outside},
		{reader, "PUBSUB CHANNELS", outside},
		{reader, "PUBSUB CHANNELS app/*", ok},
		{reader, "PUBSUB NUMSUB b", outside},
		{reader, "PUBLISH app/a 1", noWrite},
		{writer, "PUBLISH log/a 1", ok},
		{writer, "PUBLISH a 1", outside},
		{writer, "SUBSCRIBE log/a", noRead},
	} {
		c := dialRaw(t, "tcp", addr)
		c.do(t, "AUTH", test.token)
		got := c.do(t, strings.Fields(test.command)...)
		if refused := strings.HasPrefix(got, "-NOPERM "); refused != (test.refusal != ok) || !strings.Contains(got, test.refusal) {
			t.Errorf("%s: %q, want %q", test.command, got, test.refusal)
		}
	}
}

func TestSubscriptionsAreReportedAndEndWithTheirConnection(t *testing.T) {
	t.Parallel()
	addr := start(t, newFake(t), Config{})
	listener, other := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
	listener.do(t, "SUBSCRIBE", "a")
	listener.do(t, "PSUBSCRIBE", "b*")
	if got := other.do(t, "CLIENT", "LIST"); !strings.Contains(got, " sub=1 psub=1 ssub=0 ") || !strings.Contains(got, " sub=0 psub=0 ssub=0 ") {
		t.Errorf("CLIENT LIST: got %s, want a client with sub=1 psub=1 and one without subscriptions", got)
	}
	if got := other.do(t, "INFO", "stats"); !strings.Contains(got, "pubsub_channels:1\r\npubsub_patterns:1\r\n") {
		t.Errorf("INFO stats: got %s, want 1 channel and 1 pattern", got)
	}
	if got := other.do(t, "PUBSUB", "HELP"); !strings.Contains(got, "+NUMPAT\r\n") {
		t.Errorf("PUBSUB HELP: got %s, want it to list NUMPAT", got)
	}
	other.do(t, "HELLO", "3")
	other.do(t, "SUBSCRIBE", "self")
	if got := other.do(t, "PUBLISH", "self", "1") + other.reply(t); got != ":1\r\n>3\r\n$7\r\nmessage\r\n$4\r\nself\r\n$1\r\n1\r\n" {
		t.Errorf("PUBLISH to the client's own channel: got %q, want :1 and then the message", got)
	}
	listener.send(t, "QUIT")
	if rest, err := io.ReadAll(listener.in); string(rest) != "+OK\r\n" || err != nil {
		t.Errorf("QUIT: got %q, %v; want +OK and a clean close", rest, err)
	}
	for limit := time.Now().Add(patience); other.do(t, "PUBLISH", "a", "1") != ":0\r\n"; {
		if time.Now().After(limit) {
			t.Fatal("PUBLISH still counts a subscriber that has quit, want :0")
		}
	}
}
