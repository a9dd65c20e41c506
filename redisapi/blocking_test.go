package redisapi

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

// awaitBlocked waits until INFO shows that many blocked clients.
func (r *raw) awaitBlocked(t *testing.T, clients int) {
	t.Helper()
	r.awaitClients(t, "blocked_clients", clients)
}

// awaitClients waits until a field of INFO clients has a value.
func (r *raw) awaitClients(t *testing.T, field string, clients int) {
	t.Helper()
	for deadline := time.Now().Add(patience); !strings.Contains(r.do(t, "INFO", "clients"), field+":"+strconv.Itoa(clients)+"\r"); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s is not %d", field, clients)
		}
	}
}

func TestBlockedClientsAreServedInArrivalOrder(t *testing.T) {
	t.Parallel()
	addr := start(t, newFake(t), Config{})
	c := dialRaw(t, "tcp", addr)
	var waiters []*raw
	for i, line := range []string{"BLPOP other q 0", "BLMOVE q moved LEFT LEFT 0", "BLPOP moved 0", "BLMPOP 0 1 q LEFT COUNT 5"} {
		waiters = append(waiters, dialRaw(t, "tcp", addr))
		waiters[i].send(t, strings.Fields(line)...)
		c.awaitBlocked(t, i+1)
	}
	waiters[0].send(t, "PING") // waits behind the blocked command
	if got := c.pipeline(t, "RPUSH q a b c d;EXISTS q moved"); got != ":4 :0" {
		t.Errorf("RPUSH and EXISTS: got %q, want :4 :0", got)
	}
	for i, want := range []string{"*2 $1 q $1 a", "$1 b", "*2 $5 moved $1 b", "*2 $1 q *2 $1 c $1 d"} {
		if got := strings.Join(strings.Fields(waiters[i].reply(t)), " "); got != want {
			t.Errorf("client %d got %q, want %q", i, got, want)
		}
	}
	if got := waiters[0].reply(t); got != "+PONG\r\n" {
		t.Errorf("the command after the blocking one: got %q, want +PONG", got)
	}
}

func TestClientThatStoppedWaitingGetsNothing(t *testing.T) {
	t.Parallel()
	addr := start(t, newFake(t), Config{})
	c, leaving := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
	c.wantReply(t, "*-1", "BRPOP", "q", "0.001")
	leaving.send(t, "BRPOP", "q", "0")
	c.awaitBlocked(t, 1)
	leaving.Close()
	c.awaitBlocked(t, 0)
	if got := c.pipeline(t, "LPUSH q a;LLEN q"); got != ":1 :1" {
		t.Errorf("LPUSH and LLEN: got %q, want :1 :1", got)
	}
}

// A blind SET replaces the claim that sends pushes to the executor.
func TestWaiterSurvivesAnOverwriteOfItsKey(t *testing.T) {
	t.Parallel()
	addr := start(t, newFake(t), Config{})
	c, waiter := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
	waiter.send(t, "BLPOP", "q", "0")
	c.awaitBlocked(t, 1)
	c.pipeline(t, "SET q text;DEL q;RPUSH q a")
	if got := waiter.reply(t); !strings.HasSuffix(got, "\r\na\r\n") {
		t.Errorf("the blocked client got %q, want the element a", got)
	}
}

func TestBlockedStreamReadersAllWake(t *testing.T) {
	t.Parallel()
	addr := start(t, newFake(t), Config{})
	c := dialRaw(t, "tcp", addr)
	c.pipeline(t, "XADD s 1-1 f old;XGROUP CREATE s g $")
	var readers []*raw
	for i, line := range []string{"XREAD BLOCK 0 STREAMS s $", "XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "XREAD BLOCK 0 STREAMS none s 0 $"} {
		readers = append(readers, dialRaw(t, "tcp", addr))
		readers[i].send(t, strings.Fields(line)...)
		c.awaitBlocked(t, i+1)
	}
	c.do(t, "XADD", "s", "2-1", "f", "new")
	for i, reader := range readers {
		if got := reader.reply(t); !strings.Contains(got, "new") || strings.Contains(got, "old") {
			t.Errorf("reader %d got %q, want only the new entry", i, got)
		}
	}
}

func TestWaiterThatLeavesIsNoError(t *testing.T) {
	t.Parallel()
	addr := start(t, newFake(t), Config{})
	c := dialRaw(t, "tcp", addr)
	for _, line := range []string{"BLPOP q 0", "BLMOVE q r LEFT LEFT 0", "BZPOPMIN q 0", "XREAD BLOCK 0 STREAMS q $"} {
		leaving := dialRaw(t, "tcp", addr)
		leaving.send(t, strings.Fields(line)...)
		c.awaitBlocked(t, 1)
		leaving.Close()
		c.awaitClients(t, "connected_clients", 1)
		if got := c.do(t, "INFO", "errorstats"); strings.Contains(got, "errorstat_") {
			t.Fatalf("INFO errorstats after a client left during %s: got %q, want no errors", line, got)
		}
	}
}
