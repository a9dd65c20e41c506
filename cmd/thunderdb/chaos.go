package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/demo/chaos"
)

// trial holds the settings of one run of thunderdb chaos.
type trial struct {
	cfg           chaos.Config
	duration      time.Duration // 0 means until interrupted
	faultDuration time.Duration
	faults        []faultKind
	seed          int  // 0 means a random seed
	test          bool // The user has confirmed that this is a test cluster.
}

func newChaosCommand() *cobra.Command {
	var t trial
	var compose bool
	kill := faultKind{name: "kill"}
	pause := faultKind{name: "pause"}
	cut := faultKind{name: "partition"}
	cmd := &cobra.Command{
		Use:   "chaos",
		Short: "Inject faults into a test cluster and check for lost writes",
		Long: `Chaos writes and deletes keys under thunderdb-chaos/, retrying each write until it is
acknowledged. It reads each key before overwriting it, and all keys at the end, to detect
lost writes, stale reads and deleted keys that reappear. Then it removes its keys.

Meanwhile it runs your commands to inject a fault into one node at a time, and waits for
the cluster to recover after each. In the commands, {} is the node's name as shown by
thunderdb status. Without commands, inject the faults yourself.

List all nodes in --addr so that one always answers. The same --seed gives the same
sequence of faults.

The exit code is 0 if no write was lost, 7 if any was, and 1 if the check was inconclusive.`,
		Example: `  thunderdb chaos --addr 127.0.0.1:8080,127.0.0.1:8081,127.0.0.1:8082 \
      --compose --yes-this-is-a-test-cluster
  thunderdb chaos --kill 'ssh {} pkill -9 thunderdb' \
      --start 'ssh {} systemctl start thunderdb' ...
  # until Ctrl-C; you inject faults
  thunderdb chaos --duration 0 --yes-this-is-a-test-cluster`,
		Args: cobra.NoArgs,
	}
	asJSON := addOutput(cmd)
	f := cmd.Flags()
	f.StringVar(&kill.do, "kill", "", "`COMMAND` that kills a node, such as 'docker kill {}'")
	f.StringVar(&kill.undo, "start", "", "`COMMAND` that restarts a killed node")
	f.StringVar(&pause.do, "pause", "", "`COMMAND` that pauses a node, such as 'docker pause {}'")
	f.StringVar(&pause.undo, "resume", "", "`COMMAND` that resumes a paused node")
	f.StringVar(&cut.do, "cut", "", "`COMMAND` that partitions a node from the others")
	f.StringVar(&cut.undo, "mend", "", "`COMMAND` that heals the network partition")
	f.BoolVar(&compose, "compose", false, "kill and pause with docker compose; service names must match node names")
	t.faultDuration = 5 * time.Second
	t.duration = time.Minute
	f.Var((*duration)(&t.faultDuration), "hurt-for", "approximate duration of each fault")
	f.Var((*duration)(&t.duration), "duration", "how long to write; 0 runs until Ctrl-C")
	f.IntVar(&t.seed, "seed", 0, "seed for the sequence of faults (default: random)")
	f.IntVar(&t.cfg.Keys, "keys", 10_000, "number of keys")
	f.IntVar(&t.cfg.Writers, "writers", 16, "number of concurrent writers")
	f.IntVar(&t.cfg.Rate, "rate", 1000, "maximum writes per second")
	f.BoolVar(&t.test, "yes-this-is-a-test-cluster", false, "confirm that the cluster may be loaded and disrupted (required)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if compose {
			kill.do = "docker compose kill {}"
			kill.undo = "docker compose start {}"
			pause.do = "docker compose pause {}"
			pause.undo = "docker compose unpause {}"
		}
		if err := t.validate(kill, pause, cut); err != nil {
			return usageError{err}
		}
		return withClient(cmd, client.Options{}, func(c *client.Client) (err error) {
			if t.cfg.Addrs, err = cmd.Flags().GetStringSlice("addr"); err != nil {
				return err
			}
			if t.cfg.Client, err = withSecrets(cmd, client.Options{}); err != nil {
				return err
			}
			v, err := t.run(cmd.Context(), c, newLiveLine(cmd.ErrOrStderr()))
			if err != nil {
				return err
			}
			if asJSON() {
				err = writeJSON(cmd.OutOrStdout(), v)
			} else {
				err = v.Print(cmd.OutOrStdout())
			}
			return errors.Join(err, exitBy(v))
		})
	}
	return cmd
}

// validate checks the flags, and enables the faults for which commands were given.
func (t *trial) validate(faults ...faultKind) error {
	for _, h := range faults {
		if (h.do == "") != (h.undo == "") {
			return fmt.Errorf("the %s fault needs one command to inject it and one to undo it: --kill and --start, --pause and --resume, --cut and --mend", h.name)
		}
		if h.do != "" {
			t.faults = append(t.faults, h)
		}
	}
	switch {
	case t.duration < 0:
		return fmt.Errorf("--duration %s: must not be negative", t.duration)
	case t.faultDuration <= 0:
		return fmt.Errorf("--hurt-for %s: must be above 0", t.faultDuration)
	case t.cfg.Writers < 1 || t.cfg.Keys < t.cfg.Writers || t.cfg.Rate < 1:
		return errors.New("--writers and --rate must be at least 1, and --keys at least as many as --writers")
	case !t.test:
		return errors.New("chaos adds load and injects faults, so never run it in production. For a test cluster, pass --yes-this-is-a-test-cluster")
	}
	return nil
}

// run writes keys while injecting faults, and then verifies and removes the keys. It prints its progress to w.
func (t *trial) run(ctx context.Context, c *client.Client, w *liveLine) (*chaos.Verdict, error) {
	seen, err := fetchStatus(ctx, c)
	if err != nil {
		return nil, err
	}
	if len(t.faults) > 0 && !seen.healthy() {
		return nil, fmt.Errorf("faults are injected only into a healthy cluster: %s. See thunderdb status", waitsFor(seen, nil).What)
	}
	if t.seed == 0 {
		t.seed = rand.Int()
	}
	t.cfg.Seed = uint64(t.seed)
	t.cfg.Prefix = fmt.Sprintf("thunderdb-chaos/%s-%d/", time.Now().UTC().Format("20060102T150405"), os.Getpid())
	load, err := chaos.New(t.cfg)
	if err != nil {
		return nil, usageError{err}
	}
	defer load.Close()
	w.say("writing keys that begin with %s (seed %d)", t.cfg.Prefix, t.seed)
	began := time.Now()
	injected, failed := t.write(ctx, load, c, w)
	w.say("reading all keys")
	v := chaos.Judge(ctx, load, time.Since(began), failed)
	v.Seed = t.seed
	v.Hurts = injected
	if v.Error == "" {
		last, cancel := chaos.LastWork(ctx)
		defer cancel()
		err = load.Clean(last)
	}
	if v.Error != "" || err != nil {
		w.say("could not remove all keys that begin with %s", t.cfg.Prefix)
	}
	return v, nil
}

// write runs the workload and injects faults until the duration has passed or ctx is done. It returns the
// number of faults injected.
func (t *trial) write(ctx context.Context, load *chaos.Workload, c *client.Client, w *liveLine) (injected int, err error) {
	if t.duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, t.duration)
		defer cancel()
	}
	defer w.follow(func() string { return chaos.Score(load.Counts()) })()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return load.Run(ctx) })
	h := faultInjector{trial: t, dice: rand.New(rand.NewPCG(uint64(t.seed), 0)), client: c, load: load, out: w}
	if len(t.faults) > 0 {
		group.Go(func() error { return h.run(ctx) })
	}
	err = group.Wait()
	return h.times, err
}

// exitBy converts a verdict to the command's exit code, or to nil for success.
func exitBy(v *chaos.Verdict) error {
	switch {
	case v.Failed():
		return exitCode(exitLost)
	case v.Error != "":
		return exitCode(exitFailed)
	}
	return nil
}
