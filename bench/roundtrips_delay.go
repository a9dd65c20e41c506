package main

import (
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/test/testkit/delayproxy"
)

// peerAddr returns the address at which other nodes reach a node.
func (c *cluster) peerAddr(node int) string {
	if c.roundTrip > 0 {
		return c.addr(node, proxyPort)
	}
	return c.addr(node, peerPort)
}

// startProxy delays the connections to a node's peer port, until the cluster is killed.
func (c *cluster) startProxy(node int) error {
	listener, err := delayproxy.Start(c.peerAddr(node), c.addr(node, peerPort), c.roundTrip)
	if err != nil {
		return err
	}
	c.proxies = append(c.proxies, listener)
	return nil
}

// withSlowFsync returns a command prefix that delays each fsync. ThunderDB's log syncs with io_submit.
// With -D, the node remains a child of this process.
func withSlowFsync(delay time.Duration) []string {
	const calls = "fsync,fdatasync,io_submit"
	return []string{
		"strace", "-D", "-f", "-qq", "--seccomp-bpf", "-o", "/dev/null",
		"-e", "trace=" + calls, "-e", fmt.Sprintf("inject=%s:delay_exit=%d", calls, delay.Microseconds()),
	}
}
