package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/demo/chaos"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// faultKind is a named pair of shell commands that inject and undo a fault. In both, {} stands for the node's
// name.
type faultKind struct{ name, do, undo string }

// faultInjector injects random faults into one node at a time.
type faultInjector struct {
	*trial
	dice   *rand.Rand
	client *client.Client
	load   *chaos.Workload
	out    *liveLine
	times  int
}

// recoveryTimeout is how long the cluster may take to become healthy after a fault is undone.
const recoveryTimeout = 10 * time.Minute

// run repeatedly injects a fault, undoes it, and waits for the cluster to recover, until ctx is done. It undoes
// the last fault even after cancellation.
func (h *faultInjector) run(ctx context.Context) error {
	names, err := h.members(ctx)
	if err != nil {
		return err
	}
	for h.sleep(ctx, 2*time.Second) {
		name := names[h.dice.IntN(len(names))]
		how := h.faults[h.dice.IntN(len(h.faults))]
		h.out.say("%s %s", how.name, name)
		h.load.Mark()
		err := command(ctx, how.do, name)
		if ctx.Err() == nil && err == nil {
			h.times++
			h.sleep(ctx, h.faultDuration)
		}
		// Undo the fault even if its command failed, because it may have taken partial effect.
		undone := command(context.WithoutCancel(ctx), how.undo, name)
		failedToInject := err != nil && ctx.Err() == nil
		if failedToInject || undone != nil {
			return fmt.Errorf("the fault on %s may still be active: %w", name, errors.Join(err, undone))
		}
		h.out.say("%s is restored", name)
		began := time.Now()
		seen, err := awaitHealthy(ctx, recoveryTimeout, h.out, func(ctx context.Context) (*statusReport, error) { return fetchStatus(ctx, h.client) })
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return err
		case !seen.healthy():
			return fmt.Errorf("the cluster has not recovered %s after %s was restored: %s", recoveryTimeout, name, waitsFor(seen, nil).What)
		}
		h.out.say("recovered after %s; the longest wait was %s", chaos.InSeconds(time.Since(began)), chaos.InSeconds(h.load.Counts().Lately))
	}
	return nil
}

// sleep waits for a random time between 0.5 and 1.5 times d. It returns false if ctx is done first.
func (h *faultInjector) sleep(ctx context.Context, d time.Duration) bool {
	return sleep.For(ctx, d/2+time.Duration(h.dice.Int64N(int64(d))))
}

// plain matches the node names that are safe to insert into a shell command.
var plain = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

// members returns the sorted names of the cluster's members.
func (h *faultInjector) members(ctx context.Context) ([]string, error) {
	seen, err := h.client.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, m := range seen.Members {
		if !plain.MatchString(m.Name) {
			return nil, fmt.Errorf("node %q: only names of letters, digits, dots and dashes can be used in a command", m.Name)
		}
		names = append(names, m.Name)
	}
	slices.Sort(names)
	return names, nil
}

// command runs a shell command line, with {} replaced by a node's name.
func command(ctx context.Context, line, name string) error {
	line = strings.ReplaceAll(line, "{}", name)
	cmd := shellCommand(ctx, line)
	cmd.WaitDelay = time.Second // A background process, such as a restarted node, may keep the output pipe open.
	out, err := cmd.CombinedOutput()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return fmt.Errorf("%s: %w\n%s", line, err, out)
	}
	return nil
}
