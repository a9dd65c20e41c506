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
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/demo/chaos"
)

// harm is what is done to a node, and undone, by commands in which {} is its name.
type harm struct{ name, do, undo string }

// hurter hurts one node after the other.
type hurter struct {
	*trial
	dice   *rand.Rand
	client *client.Client
	load   *chaos.Workload
	out    *liveLine
	times  int
}

// wellAgain is how long a cluster has until it is well after a node was hurt.
const wellAgain = 10 * time.Minute

// run hurts a node, undoes that, and waits until all is well, again and again until ctx ends. No
// node stays hurt.
func (h *hurter) run(ctx context.Context) error {
	names, err := h.members(ctx)
	if err != nil {
		return err
	}
	for h.sleep(ctx, 2*time.Second) {
		name, how := names[h.dice.IntN(len(names))], h.harms[h.dice.IntN(len(h.harms))]
		h.out.say("%s %s", how.name, name)
		h.load.Mark()
		err := command(ctx, how.do, name)
		if ctx.Err() == nil && err == nil {
			h.times++
			h.sleep(ctx, h.hurtFor)
		}
		// Also if it was done half.
		undone := command(context.WithoutCancel(ctx), how.undo, name)
		if err := errors.Join(err, undone); err != nil && ctx.Err() == nil || undone != nil {
			return fmt.Errorf("the fault on %s may still be active: %w", name, err)
		}
		h.out.say("%s is restored", name)
		began := time.Now()
		seen, err := awaitWell(ctx, wellAgain, h.out, func(ctx context.Context) (*look, error) { return lookAt(ctx, h.client) })
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return err
		case !seen.well():
			return fmt.Errorf("the cluster has not recovered %s after %s was restored: %s", wellAgain, name, waitsFor(seen, nil).What)
		}
		h.out.say("recovered after %s; the longest wait was %s", chaos.InSeconds(time.Since(began)), chaos.InSeconds(h.load.Counts().Lately))
	}
	return nil
}

// sleep waits for half of d to one and a half of it, and reports whether ctx lasted.
func (h *hurter) sleep(ctx context.Context, d time.Duration) bool {
	return sleep.For(ctx, d/2+time.Duration(h.dice.Int64N(int64(d))))
}

// plain is what a name may be made of that goes into a command.
var plain = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

// members returns the names of the nodes, in order.
func (h *hurter) members(ctx context.Context) ([]string, error) {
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

// command runs a command line for a node.
func command(ctx context.Context, line, name string) error {
	line = strings.ReplaceAll(line, "{}", name)
	cmd := shellCommand(ctx, line)
	cmd.WaitDelay = time.Second // then it has left a process behind, such as a node, that has its output
	out, err := cmd.CombinedOutput()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return fmt.Errorf("%s: %w\n%s", line, err, out)
	}
	return nil
}
