package peer

import (
	"context"
	"net"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// testWindow is smaller than most frames, so a peer that stops reading holds up the writer at once.
const testWindow = 256

// pipes is a listener on a simulated network without latency, and a client that dials it.
type pipes struct {
	net.Listener
	network *simnet.Network
	client  *simnet.Host
	dials   atomic.Int64
}

func newPipes() *pipes {
	network := simnet.New(1)
	network.SetWindow(testWindow)
	l, err := network.Host("server").Listen(1)
	if err != nil {
		panic(err) // A new host has no port in use.
	}
	return &pipes{Listener: l, network: network, client: network.Host("client")}
}

// dial connects to the listener, whatever the address.
func (p *pipes) dial(ctx context.Context, _ string) (net.Conn, error) {
	p.dials.Add(1)
	return p.client.Dial(ctx, p.Addr().String())
}

func (p *pipes) close() { p.Close() }
