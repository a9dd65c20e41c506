package socket

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"golang.org/x/net/nettest"
)

// directPipe returns both ends of a connection.
func directPipe() (from, to net.Conn, stop func(), err error) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, nil, nil, err
	}
	defer l.Close()
	if from, err = Dial(context.Background(), l.Addr().String()); err == nil {
		to, err = DirectListener{l}.Accept()
	}
	return from, to, func() { _ = errors.Join(from.Close(), to.Close()) }, err
}

func mustPipe(t *testing.T) (from, to net.Conn) {
	t.Helper()
	from, to, stop, err := directPipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return from, to
}

func TestDirectIsAConn(t *testing.T) {
	t.Parallel()
	nettest.TestConn(t, directPipe)
}

// The kernel takes only a part of a write where its buffer is small.
func TestDirectWritesAll(t *testing.T) {
	t.Parallel()
	from, to := mustPipe(t)
	if err := TCP(from).SetWriteBuffer(4 << 10); err != nil {
		t.Fatal(err)
	}
	want := make([]byte, 1<<20)
	_, _ = rand.Read(want)
	go func() {
		defer from.Close()
		for part := range slices.Chunk(want, 60_000) {
			_, _ = from.Write(part) // the reader misses what fails
		}
	}()
	if got, err := io.ReadAll(to); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%d of %d bytes came, or others: %v", len(got), len(want), err)
	}
}

// net/http tells by these errors whether a client has gone.
func TestDirectErrors(t *testing.T) {
	t.Parallel()
	from, to := mustPipe(t)
	read := func(c net.Conn) error {
		t.Helper()
		_, err := c.Read(make([]byte, 1))
		if op, ok := errors.AsType[*net.OpError](err); !ok || op.Op != "read" {
			t.Fatalf("want an error of a read, got %v", err)
		}
		return err
	}
	_ = from.SetReadDeadline(time.Unix(1, 0))
	if err := read(from); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("after the deadline: %v", err)
	}
	_ = errors.Join(TCP(from).SetLinger(0), from.Close())
	if err := read(from); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
	if _, ok := errors.AsType[*os.SyscallError](read(to)); !ok {
		t.Error("a reset is no error of the system")
	}
}
