package redisapi

import (
	"io"
	"strings"
	"testing"
)

func (r *raw) id(t *testing.T) string { return strings.Trim(r.do(t, "CLIENT", "ID"), ":\r\n") }

func TestClientUnblockEndsAWaitWithATimeoutOrAnError(t *testing.T) {
	t.Parallel()
	addr := start(t, newFake(t), Config{})
	c, waiter := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
	id := waiter.id(t)
	c.wantReply(t, ":0", "CLIENT", "UNBLOCK", id)
	c.wantReply(t, "TIMEOUT or ERROR", "CLIENT", "UNBLOCK", id, "later")
	c.wantReply(t, "not an integer", "CLIENT", "UNBLOCK", "x")
	for reason, want := range map[string]string{"TIMEOUT": "*-1", "error": "-UNBLOCKED"} {
		waiter.send(t, "BLPOP", "q", "0")
		c.awaitBlocked(t, 1)
		c.wantReply(t, "flags=b", "CLIENT", "LIST", "ID", id)
		c.wantReply(t, ":1", "CLIENT", "UNBLOCK", id, reason)
		if got := waiter.reply(t); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %s", reason, got, want)
		}
	}
	if got := waiter.pipeline(t, "LPUSH q a;LLEN q"); got != ":1 :1" {
		t.Errorf("LPUSH and LLEN after CLIENT UNBLOCK: got %q, want :1 :1", got)
	}
}

func TestClientKillClosesTheMatchingConnections(t *testing.T) {
	t.Parallel()
	addr := start(t, newFake(t), Config{})
	c, idle, blocked, subscriber := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
	idle.do(t, "PING")
	subscriber.do(t, "SUBSCRIBE", "news")
	id := blocked.id(t)
	blocked.send(t, "BLPOP", "q", "0")
	c.awaitBlocked(t, 1)
	for line, want := range map[string]string{
		"ID 1 TYPE": "syntax", "SKIPME maybe": "syntax", "TYPE x": "Unknown client type", "ID x": "Invalid client ID", "USER a": "not supported",
		"127.0.0.1:0": "No such client", "MAXAGE 9999": ":0", "ID " + c.id(t): ":0", "TYPE pubsub ID " + id: ":0",
	} {
		c.wantReply(t, want, strings.Fields("CLIENT KILL "+line)...)
	}
	for _, step := range []struct {
		victim     *raw
		line, want string
	}{{idle, idle.LocalAddr().String(), "+OK"}, {blocked, "ID " + id, ":1"}, {subscriber, "TYPE pubsub", ":1"}} {
		c.wantReply(t, step.want, strings.Fields("CLIENT KILL "+step.line)...)
		if _, err := io.Copy(io.Discard, step.victim); err != nil {
			t.Errorf("CLIENT KILL %s did not close the connection: %v", step.line, err)
		}
	}
	if got := c.pipeline(t, "LPUSH q a;LLEN q;CLIENT KILL SKIPME no ID "+c.id(t)); got != ":1 :1 :1" {
		t.Errorf("LPUSH, LLEN and CLIENT KILL of itself: got %q, want :1 :1 :1", got)
	}
}
