// Package launch starts, awaits and stops the server processes of end-to-end tests, benchmarks and the demo.
package launch

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// A Subnet is a range of loopback addresses. A process with its own address can use fixed ports.
type Subnet string

// NewSubnet returns a random /24 within 127.0.0.0/8, other than that of localhost.
func NewSubnet() Subnet { return Subnet(fmt.Sprintf("127.%d.%d", 1+rand.IntN(254), rand.IntN(256))) }

// Host returns the ith address, counting from 0.
func (s Subnet) Host(i int) string { return fmt.Sprintf("%s.%d", s, i+1) }

// Start starts cmd, and appends its output to a file.
func Start(cmd *exec.Cmd, logFile string) error {
	log, err := os.OpenFile(logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stdout = log
	cmd.Stderr = log
	return cmd.Start()
}

// Kill kills started processes, unless they have exited, and waits for them.
func Kill(cmds ...*exec.Cmd) {
	for _, cmd := range cmds {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
}

// Await calls check at intervals until it returns nil. After the timeout, or once ctx is done, it
// returns the last error.
func Await(ctx context.Context, interval, timeout time.Duration, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		if err := check(); err == nil || Sleep(ctx, interval) != nil {
			return err
		}
	}
}

// Sleep waits for a duration, or returns the error of ctx if that is done first.
func Sleep(ctx context.Context, d time.Duration) error {
	sleep.For(ctx, d)
	return ctx.Err()
}
