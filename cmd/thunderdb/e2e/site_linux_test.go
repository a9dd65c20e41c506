package e2e

import (
	"context"
	"fmt"
	"net"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// dial connects from inside the host's network namespace. The address must have an IP, not a name, so that the
// socket is created on the thread that has entered the namespace.
func (h *host) dial(ctx context.Context, network, address string) (net.Conn, error) {
	namespace, err := os.Open("/proc/" + h.pid + "/ns/net")
	if err != nil {
		return nil, err
	}
	defer namespace.Close()

	var conn net.Conn
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // The thread stays locked, so no other goroutine ever runs on it.
		err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET)
		if err != nil {
			err = fmt.Errorf("enter the network of %s: %w", h.name, err)
			return
		}
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
	}()
	<-done
	return conn, err
}
