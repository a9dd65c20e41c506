package testenv

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"testing"
)

// These ports are below the ephemeral range, so the kernel gives none to a connection while a server restarts.
// The end-to-end tests use those from 20,000 for other purposes.
const (
	firstPort = 12_000
	portCount = 8000
)

// ReservePort returns a free TCP port of localhost. No other caller in any process gets it until it is released.
// The reservation is a UDP socket with the same number.
func ReservePort() (port string, release func(), err error) {
	for range 1000 {
		port = strconv.Itoa(firstPort + rand.IntN(portCount))
		release, err = reserve("127.0.0.1:" + port)
		if err == nil {
			return port, release, nil
		}
	}
	return "", nil, fmt.Errorf("reserve a port: %w", err)
}

func reserve(addr string) (release func(), _ error) {
	reservation, err := net.ListenPacket("udp", addr)
	if err != nil {
		return nil, err
	}
	release = func() { _ = reservation.Close() }
	probe, err := net.Listen("tcp", addr)
	if err != nil {
		release()
		return nil, err
	}
	return release, probe.Close()
}

// UnusedPort returns a port of localhost on which no server of this package listens until the test ends.
func UnusedPort(t testing.TB) string {
	t.Helper()
	port, release, err := ReservePort()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return port
}
