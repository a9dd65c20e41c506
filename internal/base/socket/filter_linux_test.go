package socket

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"
)

func TestThrottleIgnoresOnlyItsHosts(t *testing.T) {
	t.Parallel()
	for _, host := range []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.IPv6Loopback()} {
		t.Run(host.String(), func(t *testing.T) {
			t.Parallel()
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			inner, err := Listen(netip.AddrPortFrom(host, 0).String())
			if err != nil && host.Is6() {
				t.Skipf("this machine has no IPv6: %v", err)
			}
			check(err)
			defer inner.Close()
			l := DirectListener{inner.(*net.TCPListener)}
			expectConnection := func() {
				t.Helper()
				client, err := net.DialTimeout("tcp", l.Addr().String(), time.Minute)
				check(err)
				defer client.Close()
				_, err = io.WriteString(client, "whole")
				check(err)
				c := awaitPending(t, l, func(c Pending) bool { return string(c.Peek(make([]byte, 16))) == "whole" })
				defer c.Close()
				if c.Host() != host {
					t.Errorf("the connection is from %v", c.Host())
				}
			}

			others := []netip.Addr{host.Next()}
			for len(others) < MaxThrottledHosts {
				others = append(others, others[len(others)-1].Next())
			}
			err = l.Throttle(others, 0)
			if errors.Is(err, os.ErrPermission) {
				t.Skip("this kernel requires CAP_NET_ADMIN for socket filters")
			}
			check(err)
			expectConnection()
			check(l.Throttle([]netip.Addr{host}, 1))
			expectConnection()

			check(l.Throttle([]netip.Addr{host.Next(), host}, 0))
			if client, err := net.DialTimeout("tcp", l.Addr().String(), 100*time.Millisecond); err == nil {
				client.Close()
				t.Fatal("a throttled host has connected")
			}
			check(l.Throttle(nil, 0))
			expectConnection()
		})
	}
}
