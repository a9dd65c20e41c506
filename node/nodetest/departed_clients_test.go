package nodetest

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/test/testkit/burst"
)

// timedWrite is a request that sets KEY to 1, and the start of its successful reply.
type timedWrite struct{ name, request, reply string }

var timedWrites = []timedWrite{
	{"SET", "SET KEY 1\r\n", "+OK\r\n"},
	{"pipeline", "SET KEY 1\r\nSET KEY:seen 1\r\n", "+OK\r\n+OK\r\n"},
	{"pipeline that reads first", "GET missing\r\nSET KEY 1\r\n", "$-1\r\n+OK\r\n"},
	{"MULTI", "MULTI\r\nSET KEY 1\r\nSET KEY:seen 1\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n"},
	{"HTTP", "PUT /v1/kv/KEY HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1", "HTTP/1.1 20"},
}

// send reports whether the write was acknowledged before its client disconnected.
func (w timedWrite) send(c burst.Cluster, key string, timeout time.Duration) bool {
	dial := c.Redis
	if w.name == "HTTP" {
		dial = c.HTTP
	}
	conn, err := dial(0, timeout)
	if err != nil {
		return false
	}
	defer conn.Close()
	io.WriteString(conn, strings.ReplaceAll(w.request, "KEY", key)) // A failure shows in the reply.
	conn.SetDeadline(time.Now().Add(timeout))
	reply := make([]byte, len(w.reply))
	_, err = io.ReadFull(conn, reply)
	return err == nil && string(reply) == w.reply
}

func TestQueuedWritesThatTimedOutNeverRun(t *testing.T) {
	t.Parallel()
	for _, write := range timedWrites {
		for _, timeout := range []time.Duration{300 * time.Millisecond, 500 * time.Millisecond, time.Second, 2 * time.Second} {
			t.Run(fmt.Sprint(write.name, " ", timeout), func(t *testing.T) {
				t.Parallel()
				needSlowStores(t)
				Bubble(t, func(t *testing.T) { checkWritesDuringAStall(t, write, timeout) })
			})
		}
	}
}

// checkWritesDuringAStall lets clients time out while the stores hold all writes. Those that the gate has admitted by
// then have an unknown outcome. No other may run, because it could overwrite a later write of its client.
func checkWritesDuringAStall(t *testing.T, write timedWrite, timeout time.Duration) {
	const (
		interval = 10 * time.Millisecond
		clients  = 160
		// Beside one in unreadEvery of them, another client closes right after sending.
		unreadEvery = 20
	)
	c := newPacedCluster(t, 100*time.Microsecond)
	for range 30 {
		if !write.send(c.ports, "warm", time.Minute) {
			t.Fatal("a write failed before the stall")
		}
		c.Pass(interval)
	}
	c.stallWrites(clients*interval + timeout)

	var waiting sync.WaitGroup
	for i := range clients {
		waiting.Go(func() { write.send(c.ports, fmt.Sprint("abandoned", i), timeout) })
		if i%unreadEvery == 0 {
			write.send(c.ports, fmt.Sprint("unread", i), 0)
		}
		c.Pass(interval)
	}
	waiting.Wait()
	admitted := c.process("n1").Service.Gate.Stats().Running
	if admitted > clients*2/3 {
		t.Fatalf("%d calls were admitted, so too few were queued", admitted)
	}
	c.Pass(11 * time.Second) // No write starts after the request timeout.

	ran := 0
	for i := range clients {
		if c.do("n2", "GET", fmt.Sprint("abandoned", i)) != "nil" {
			ran++
		}
		if i%unreadEvery == 0 {
			c.expect("1", "n2", "GET", fmt.Sprint("unread", i))
		}
	}
	if ran > admitted {
		t.Errorf("%d abandoned writes ran, although only %d calls were admitted during the stall", ran, admitted)
	}
}
