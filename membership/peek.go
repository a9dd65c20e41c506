package membership

import (
	"context"
	"net"

	"github.com/thunderdb/thunderdb/internal/budget"
)

// ClusterAt returns the ID of the cluster of the node at a gossip address, without joining it. It fails if that node has
// no cluster yet, or no key of keys. It is for package server.
func ClusterAt(ctx context.Context, addr string, keys *Keyring) (string, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

	// A member refuses a node without a cluster, and the header of the refusal has its ID.
	own := stamp{boot: NewBoot()}
	t := &transport{keys: keys, buffers: budget.New(maxHeld), gate: gate{own: func() stamp { return own }}}
	theirs, _, err := (&stream{Conn: conn, t: t, addr: addr}).roundTrip(nil)
	return theirs.cluster, err
}
