package service

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/httpconn"
	"github.com/thunderdb/thunderdb/internal/base/socket"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/node"
)

// uncounted is a node without counts, whose listing has a number of full pages left.
type uncounted struct {
	*fakeNode
	pages int
}

func (n *uncounted) List(context.Context, node.ListRequest) (node.Page, error) {
	n.pages--
	return node.Page{Entries: make([]node.Listed, PageKeys), Complete: n.pages == 0}, nil
}

func TestSizeStopsListingWhenItsClientHasLeft(t *testing.T) {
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
	n := &uncounted{fakeNode: newFakeNode(feature.KeyRanges), pages: pages}
	s := open(t, n)
	s.usage.room.Conn = conn.(*httpconn.Conn)
	if size, err := s.Size(); err != nil || size != pages*PageKeys {
		t.Errorf("with a client: got %d, %v", size, err)
	}

	_ = client.Close()
	for !socket.Of(s.usage.room.Conn.Conn).GivenUp() {
		time.Sleep(10 * time.Millisecond)
	}
	n.pages = pages
	if _, err := s.Size(); !errors.Is(err, node.ErrCounting) || n.pages < pages/2 {
		t.Errorf("without a client: got %v with %d pages left", err, n.pages)
	}
}
