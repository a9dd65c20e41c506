package service

import (
	"io"
	"net"
	"testing"

	"github.com/thunderdb/thunderdb/internal/network/httpconn"
)

func TestSizeAnswersAHalfClosedConnection(t *testing.T) {
	t.Parallel()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err := new(net.Dialer).DialContext(t.Context(), "tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	conn, err := httpconn.Listener{Listener: listener}.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	const pages = 100
	s := open(t, newUncounted(t, pages))
	s.room.Conn = conn.(*httpconn.Conn)
	if size, err := s.Size(); err != nil || size != pages*PageKeys {
		t.Errorf("with a client: got %d, %v", size, err)
	}

	_ = client.(*net.TCPConn).CloseWrite()
	if _, err := io.ReadAll(s.room.Conn.Conn); err != nil { // This waits until the FIN has arrived.
		t.Fatal(err)
	}
	if size, err := s.Size(); err != nil || size != pages*PageKeys {
		t.Errorf("after a half-close: got %d, %v", size, err)
	}
	if shared := s.recounts.started.Load(); shared != 1 {
		t.Errorf("%d shared listings, want 1", shared)
	}
}
