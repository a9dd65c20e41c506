package redisapi

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// connectionCommands neither block nor change keys.
const connectionCommands = `auth hello client select reset quit ping echo readonly readwrite command acl get multi exec discard watch unwatch
	subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe publish spublish pubsub`

// connectionSeeds has the commands of one connection per line.
const connectionSeeds = `HELLO 3 AUTH default ` + testToken + ` SETNAME app;GET k;HELLO 2;HELLO 4
AUTH wrong;GET k;HELLO 3 AUTH default wrong;GET k;MULTI;GET k;EXEC;ACL WHOAMI
CLIENT SETNAME app;CLIENT SETINFO lib-name x;CLIENT SETINFO lib-ver 1;CLIENT INFO;CLIENT LIST TYPE normal;CLIENT LIST ID 1 2
CLIENT REPLY OFF;PING;CLIENT REPLY ON;CLIENT REPLY SKIP;ECHO a;CLIENT NO-EVICT on;CLIENT REPLY OFF
CLIENT UNBLOCK 1 ERROR;CLIENT KILL ID 1 ADDR a:1 LADDR a:1 USER default MAXAGE 1;CLIENT KILL TYPE normal SKIPME no
HELLO 3;CLIENT TRACKING on OPTIN NOLOOP;CLIENT CACHING yes;GET k;CLIENT TRACKINGINFO;CLIENT GETREDIR
CLIENT ID;CLIENT TRACKING on REDIRECT 1;CLIENT TRACKING on BCAST PREFIX a PREFIX b;CLIENT TRACKING off
SUBSCRIBE a b;PSUBSCRIBE [a-c]*;SSUBSCRIBE s;PING a;GET k;UNSUBSCRIBE a;PUNSUBSCRIBE;SUNSUBSCRIBE t
HELLO 3;SUBSCRIBE a;PSUBSCRIBE *;PUBLISH a m;SPUBLISH a m;PUBSUB NUMSUB a;PUBSUB CHANNELS a*;HELLO 2
WATCH k;MULTI;SELECT 1;HELLO 3;SUBSCRIBE a;CLIENT TRACKING on;GET k;EXEC;UNWATCH;MULTI;DISCARD;MULTI
MULTI;CLIENT REPLY SKIP;PING;CLIENT REPLY OFF;PING;EXEC
SELECT 15;READONLY;READWRITE;COMMAND INFO get;COMMAND DOCS get;COMMAND GETKEYS ZUNION 2 a b;COMMAND LIST FILTERBY PATTERN c*
SUBSCRIBE a;RESET;GET k;QUIT;PING`

// stateProbe resets a connection, and shows any state that remains.
const stateProbe = "RESET;GET k;AUTH " + testToken + ";GET k;CLIENT GETNAME;CLIENT TRACKINGINFO;EXEC;" +
	"PUBSUB CHANNELS;PUBSUB SHARDCHANNELS;PUBSUB NUMPAT;QUIT"

var queuesClientReply = regexp.MustCompile(`(?is)multi;.*client reply (off|skip);.*exec`)

// protectedValue is the value of the key k. No argument can contain its semicolon.
const protectedValue = "protected;value"

// FuzzConnectionCommands checks that the commands of a connection cause no panic, get valid replies, reveal no value
// without a token, and leave no state after RESET or a disconnection.
func FuzzConnectionCommands(f *testing.F) {
	for calls := range strings.SplitSeq(connectionSeeds, "\n") {
		f.Add(true, calls)
		f.Add(false, calls)
	}
	f.Fuzz(func(t *testing.T, authenticated bool, calls string) {
		if authenticated {
			calls = "AUTH " + testToken + ";" + calls
		}
		synctest.Test(t, func(t *testing.T) { checkConnection(t, calls) })
	})
}

func checkConnection(t *testing.T, calls string) {
	converse := serveInBubble(t)
	clean := converse(stateProbe)
	replies, wasReset := strings.CutSuffix(converse(calls+";"+stateProbe), clean)
	lower := strings.ToLower(calls)
	mayClose := strings.Contains(lower, "quit") || strings.Contains(lower, "kill") || strings.Contains(replies, "-ERR Protocol error")
	if !wasReset && !mayClose {
		t.Errorf("%q and RESET: got %q, want it to end like a new connection's %q", calls, replies, clean)
	}
	// As in Redis, a queued CLIENT REPLY leaves out elements that the array of EXEC has announced.
	if wasReset && !queuesClientReply.MatchString(calls) && !validFraming(replies) {
		t.Errorf("%q: got %q, want complete RESP values", calls, replies)
	}
	if !strings.Contains(calls, testToken) && strings.Contains(replies, protectedValue) {
		t.Errorf("%q: got %q, want no value without a token", calls, replies)
	}
	if got := converse(stateProbe); got != clean {
		t.Errorf("after %q, the next connection got %q, want %q", calls, got, clean)
	}
}

// serveInBubble runs a server on a simulated network, and fails the test if it logs an error, as it does after a panic.
// converse pipelines calls on a new connection, and returns all that it receives until the server closes that.
func serveInBubble(t *testing.T) (converse func(calls string) string) {
	n := newFake(t)
	n.Entries["k"] = kv.Entry{Value: []byte(protectedValue), Version: kv.Version{Time: 1}}
	var log bytes.Buffer
	logger := hclog.New(&hclog.LoggerOptions{Level: hclog.Error, Output: &log})
	s := New(Config{Accepts: func(token string) bool { return token == testToken }}, n, logger)
	n.deliver = s.Deliver
	network := simnet.New(1)
	l, err := network.Host("server").Listen(1)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- s.Serve(t.Context(), l) }()
	t.Cleanup(func() {
		if err := <-served; err != nil || log.Len() > 0 {
			t.Errorf("Serve = %v, want no error, also in the log:\n%s", err, &log)
		}
	})
	client := network.Host("client")
	return func(calls string) string {
		c, err := client.Dial(t.Context(), l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		c.SetDeadline(time.Now().Add(patience))
		var writing sync.WaitGroup
		writing.Go(func() { c.Write(encodeConnectionCalls(calls)) })
		replies, err := io.ReadAll(c)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%q: the server hangs after %q, want it to close the connection", calls, replies)
		}
		c.Close()
		writing.Wait()
		synctest.Wait()
		return string(replies)
	}
}

// encodeConnectionCalls encodes the calls of connectionCommands, and omits any others.
func encodeConnectionCalls(calls string) (requests []byte) {
	allowed := strings.Fields(connectionCommands)
	for call := range strings.SplitSeq(calls, ";") {
		args := strings.Split(call, " ")
		if !slices.Contains(allowed, strings.ToLower(args[0])) {
			continue
		}
		requests = fmt.Appendf(requests, "*%d\r\n", len(args))
		for _, arg := range args {
			requests = fmt.Appendf(requests, "$%d\r\n%s\r\n", len(arg), arg)
		}
	}
	return requests
}

// validFraming reports whether replies consists of complete RESP values.
func validFraming(replies string) bool {
	missing := 0 // elements of the aggregates that have begun
	for replies != "" {
		line, rest, complete := strings.Cut(replies, "\r\n")
		if !complete || line == "" || strings.ContainsAny(line, "\r\n") {
			return false
		}
		missing = max(missing-1, 0)
		size, err := strconv.Atoi(line[1:])
		switch kind := line[:1]; {
		case strings.Contains("+-:_,#", kind), line == "$-1", line == "*-1":
		case err != nil || size < 0 || size > len(rest):
			return false
		case strings.Contains("*~>", kind):
			missing += size
		case kind == "%":
			missing += 2 * size
		case strings.Contains("$=", kind) && strings.HasPrefix(rest[size:], "\r\n"):
			rest = rest[size+2:]
		default:
			return false
		}
		replies = rest
	}
	return missing == 0
}
