package e2e

import (
	"math/rand/v2"
	"net"
	"strconv"
	"testing"

	"github.com/thunderdb/thunderdb/internal/launch"
)

const (
	// The tests' ports are below the ephemeral range, so the kernel does not give one to another socket before
	// the test's server listens.
	firstPort = 20_000
	portCount = 10_000

	reserveAttempts = 1000
)

// reserve takes a name until the test ends, and fails if a test of any process in this network has it. The name is
// an abstract Unix socket, which the kernel also frees if the process is killed.
func reserve(t testing.TB, name string) error {
	socket, err := net.Listen("unix", "@thunderdb-e2e-"+name)
	if err == nil {
		t.Cleanup(func() { socket.Close() })
	}
	return err
}

// unusedSubnet returns a subnet that no other test has.
func unusedSubnet(t testing.TB) launch.Subnet {
	t.Helper()
	var err error
	for range reserveAttempts {
		subnet := launch.NewSubnet()
		err = reserve(t, string(subnet))
		if err == nil {
			return subnet
		}
	}
	t.Fatalf("cannot reserve a subnet: %v", err)
	return ""
}

// freePort returns a free port of localhost that no other test has.
func freePort(t testing.TB) string {
	t.Helper()
	var err error
	for range reserveAttempts {
		port := strconv.Itoa(firstPort + rand.IntN(portCount))
		err = reservePort(t, port)
		if err == nil {
			return port
		}
	}
	t.Fatalf("cannot reserve a port: %v", err)
	return ""
}

func reservePort(t testing.TB, port string) error {
	if err := reserve(t, port); err != nil {
		return err
	}
	probe, err := net.Listen("tcp", "127.0.0.1:"+port)
	if err != nil {
		return err
	}
	return probe.Close()
}
