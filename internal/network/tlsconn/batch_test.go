package tlsconn

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

func TestAnonymousConnCarriesWritesOfAnySize(t *testing.T) {
	t.Parallel()
	client, server := anonymousPair(t)
	sent := make([]byte, 4<<20)
	rand.Read(sent)
	go func() {
		defer client.Close()
		rest := sent
		for _, size := range []int{1, 16 << 10, 16<<10 + 1, 100, 96 << 10, 1 << 20, 1, len(sent)} {
			size = min(size, len(rest))
			if n, err := client.Write(rest[:size]); n != size || err != nil {
				t.Errorf("Write of %d bytes = %d, %v", size, n, err)
			}
			rest = rest[size:]
		}
	}()
	if got, err := io.ReadAll(server); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("received %d bytes, %v; want the %d that were sent", len(got), err, len(sent))
	}
}

func TestRecordsOfABatchAreSentTogether(t *testing.T) {
	t.Parallel()
	client, server := anonymousPair(t)
	go io.Copy(io.Discard, server)
	client.wire.writes = nil
	if _, err := client.Write(make([]byte, 2*batchBytes)); err != nil {
		t.Fatal(err)
	}
	if writes := client.wire.writes; len(writes) != 2 || writes[0] > batchBytes+batchOverhead {
		t.Errorf("got writes of %v bytes, want two that fit into a buffer", writes)
	}
}

func TestFailedBatchEndsTheConnection(t *testing.T) {
	t.Parallel()
	client, _ := anonymousPair(t)
	client.SetWriteDeadline(time.Unix(1, 0))
	if n, err := client.Write(make([]byte, batchBytes)); n != 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("Write after the deadline = %d, %v", n, err)
	}
	client.SetWriteDeadline(time.Time{})
	if _, err := client.Write([]byte("x")); !errors.Is(err, net.ErrClosed) {
		t.Errorf("the next Write = %v, want net.ErrClosed", err)
	}
}
