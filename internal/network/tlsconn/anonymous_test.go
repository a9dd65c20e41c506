package tlsconn

import (
	"crypto/tls"
	"io"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/internal/network/socket"
)

// recorded is a TCP connection that notes the size of each write.
type recorded struct {
	net.Conn
	writes []int
}

func (c *recorded) Write(b []byte) (int, error) {
	c.writes = append(c.writes, len(b))
	return c.Conn.Write(b)
}

func (c *recorded) NetConn() net.Conn { return c.Conn }

// anonymousEnd is one end of an encrypted connection.
type anonymousEnd struct {
	*AnonymousConn
	wire *recorded
}

func anonymousPair(t *testing.T) (client, server anonymousEnd) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dialed, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { dialed.Close() })
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { accepted.Close() })
	client.wire = &recorded{Conn: dialed}
	server.wire = &recorded{Conn: accepted}
	var serverErr error
	var accepting sync.WaitGroup
	accepting.Go(func() { server.AnonymousConn, serverErr = new(Anonymous).Server(server.wire) })
	client.AnonymousConn, err = AnonymousClient(client.wire)
	accepting.Wait()
	if err != nil || serverErr != nil {
		t.Fatalf("the handshake: %v at the client, and %v at the server", err, serverErr)
	}
	return client, server
}

func TestAnonymousHandshakeFitsIntoSmallPackets(t *testing.T) {
	t.Parallel()
	client, server := anonymousPair(t)
	if version := client.ConnectionState().Version; version != tls.VersionTLS13 {
		t.Errorf("the connection uses %s", tls.VersionName(version))
	}
	if writes := slices.Concat(client.wire.writes, server.wire.writes); slices.Max(writes) > 900 {
		t.Errorf("the handshake has writes of %v bytes, want at most 900 each", writes)
	}
}

func TestAnonymousConnHidesNothingFromTheKernel(t *testing.T) {
	t.Parallel()
	client, server := anonymousPair(t)
	if socket.TCP(server.AnonymousConn) == nil {
		t.Error("the socket cannot be reached")
	}
	client.Close()
	if last, err := io.ReadAll(server.wire); len(last) > 0 || err != nil {
		t.Errorf("Close has sent %d bytes, %v; want only the end of the connection", len(last), err)
	}
}
