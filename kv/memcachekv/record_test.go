package memcachekv

import (
	"bufio"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// fullUntil returns a connection to a server that refuses writes of one line until a time.
func fullUntil(t *testing.T, free time.Time) *conn {
	t.Helper()
	client, server := net.Pipe()
	t.Cleanup(func() { client.Close() })
	go func() {
		lines := bufio.NewScanner(server)
		for lines.Scan() {
			lines.Scan() // A command is followed by its data.
			if time.Now().Before(free) {
				io.WriteString(server, "SERVER_ERROR out of memory storing object\r\n")
			} else {
				io.WriteString(server, "STORED\r\n")
			}
		}
	}()
	c := &conn{Conn: client, patience: 3 * time.Second, call: t.Context()}
	c.in = bufio.NewReader(c)
	c.out = bufio.NewWriter(c)
	return c
}

// A busy server may keep a deleted item's memory for as long as one of its threads waits for a CPU.
func TestRecordWaitsForMemoryThatASlowServerFrees(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for delay, want := range map[time.Duration]error{900 * time.Millisecond: nil, 2 * time.Second: kv.ErrFull} {
			err := fullUntil(t, time.Now().Add(delay)).putIntoRoom("record", []byte("data"), 0)
			if !errors.Is(err, want) {
				t.Errorf("with memory after %v: got %v, want %v", delay, err, want)
			}
		}
	})
}
