package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"time"
)

// farNode is neither the node that creates a ThunderDB cluster nor etcd's leader.
const farNode = 1

// links is the round-trip times between the nodes of a cluster. The zero value adds no delay.
type links struct {
	near time.Duration
	far  time.Duration // to and from farNode, if it is above 0
}

// peerAddr returns the address at which other nodes reach a node.
func (c *cluster) peerAddr(node int) string {
	if c.links.near > 0 {
		return c.addr(node, proxyPort)
	}
	return c.addr(node, peerPort)
}

// startProxy delays the connections to a node's peer port, until the cluster is killed.
func (c *cluster) startProxy(node int) error {
	listener, err := net.Listen("tcp", c.peerAddr(node))
	if err != nil {
		return err
	}
	c.proxies = append(c.proxies, listener)
	go func() {
		for {
			caller, err := listener.Accept()
			if err != nil {
				return
			}
			go c.relay(caller, node)
		}
	}()
	return nil
}

// relay serves one connection. After an error it disconnects the caller, as a node that is down would.
func (c *cluster) relay(caller net.Conn, node int) {
	defer caller.Close()
	callee, err := net.Dial("tcp", c.addr(node, peerPort))
	if err != nil {
		return
	}
	defer callee.Close()
	requests := bufio.NewReader(caller)
	if _, err := requests.Peek(1); err != nil {
		return
	}
	header, _ := requests.Peek(requests.Buffered()) // Buffered bytes are always available.
	roundTrip := c.links.near
	if c.links.far > 0 && (node == farNode || c.sentByFarNode(header)) {
		roundTrip = c.links.far
	}
	go copyDelayed(callee, requests, roundTrip/2)
	copyDelayed(caller, callee, roundTrip/2)
}

// sentByFarNode looks for the HTTP header in which ThunderDB or etcd names the caller. On loopback, all
// connections have the same source address.
func (c *cluster) sentByFarNode(header []byte) bool {
	return bytes.Contains(header, fmt.Appendf(nil, "Thunderdb-From: n%d\r\n", farNode)) ||
		bytes.Contains(header, fmt.Appendf(nil, "X-Peerurls: http://%s\r\n", c.peerAddr(farNode)))
}

// copyDelayed writes each byte a fixed time after it arrived, and then closes to.
func copyDelayed(to io.WriteCloser, from io.Reader, delay time.Duration) {
	defer to.Close()
	type chunk struct {
		data []byte
		due  time.Time
	}
	inTransit := make(chan chunk, 4096)
	go func() {
		defer close(inTransit)
		buffer := make([]byte, 64<<10)
		for {
			n, err := from.Read(buffer)
			inTransit <- chunk{bytes.Clone(buffer[:n]), time.Now().Add(delay)}
			if err != nil {
				return
			}
		}
	}()
	for next := range inTransit {
		time.Sleep(time.Until(next.due))
		_, _ = to.Write(next.data) // The copy in the other direction notices a failure, and closes from.
	}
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
