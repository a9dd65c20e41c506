package e2e

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/launch"
)

// supervisedPod is a node that is started again whenever it exits, as in a StatefulSet.
type supervisedPod struct {
	starts atomic.Int64
	// remove sends SIGTERM, and waits for the process without restarting it.
	remove func()
}

func supervisePod(t *testing.T, n *node) *supervisedPod {
	ctx, cancel := context.WithCancel(t.Context())
	var loop sync.WaitGroup
	pod := &supervisedPod{remove: func() {
		cancel()
		loop.Wait()
	}}
	t.Cleanup(pod.remove)
	loop.Go(func() {
		for ctx.Err() == nil {
			cmd := exec.CommandContext(ctx, n.program, n.args...)
			cmd.Env = append(os.Environ(), n.env...)
			cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
			cmd.WaitDelay = time.Minute
			pod.starts.Add(1)
			if err := launch.Start(cmd, n.log); err != nil {
				t.Errorf("start %s: %v", n.name, err)
				return
			}
			if err := cmd.Wait(); !cmd.ProcessState.Success() {
				t.Errorf("%s has failed: %v", n.name, err)
				return
			}
		}
	})
	return pod
}

// This follows the chart's README from two pods to one, where stopping a member would make all keys unavailable.
func TestPodStaysIdleAfterLeave(t *testing.T) {
	t.Parallel()
	const records = 200
	nodes := durable(t, 2)
	for _, n := range nodes {
		n.args = append(n.args, "--deployment", "kubernetes")
	}
	first := nodes[0]
	last := nodes[1]
	first.start()
	pod := supervisePod(t, last)
	awaitMembers(t, nodes, 2)
	bulk(t, first, records)

	first.succeed("replicas", "1", "--yes")
	last.succeed("leave")
	await(t, time.Minute, func() error {
		if pod.starts.Load() > 1 {
			t.Fatal("the pod has restarted, so it joins again")
		}
		if out, errs, _ := last.try("status"); !strings.Contains(out, "n2 has left, so it is idle") {
			return errors.New(out + errs)
		}
		return nil
	})
	checkIdlePod(t, last)
	pod.remove()
	first.succeed("status", "--wait", "--timeout=1m")
	checkBulk(t, nodes[:1], records)

	// Scaling up reuses the volume.
	supervisePod(t, last)
	awaitMembers(t, nodes, 2)
	checkBulk(t, nodes, records)
}

// checkIdlePod runs the chart's probes, its scale-down check and its preStop hook.
func checkIdlePod(t *testing.T, n *node) {
	t.Helper()
	for command, want := range map[string]int{
		"health --probe=startup": 0,
		"health --probe=live":    0,
		"health --probe=ready":   1,
		"leave --dry-run":        0,
		"leave":                  0,
		"status --wait --allow-pending --timeout=2m": 5,
	} {
		if out, errs, code := n.try(strings.Fields(command)...); code != want || strings.Contains(errs, "waiting") {
			t.Errorf("%s: exit code %d, want %d without waiting\n%s%s", command, code, want, out, errs)
		}
	}
}
