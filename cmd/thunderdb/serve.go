package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/backup"
	"github.com/thunderdb/thunderdb/internal/base/process"
	"github.com/thunderdb/thunderdb/internal/limits/cmemory"
	"github.com/thunderdb/thunderdb/server"
)

func newServeCommand() *cobra.Command {
	o := &serveOptions{cfg: server.Config{FlagNames: true}, log: newLogFlags("info")}
	cfg := &o.cfg
	cmd := &cobra.Command{
		Use:        "serve",
		SuggestFor: []string{"start", "run", "server"},
		Short:      "Start a node",
		Long: `Start a node. Most nodes need only these flags:

      --join HOST:PORT    join a cluster, through any member's gossip address
      --data-dir DIR      keep the data here (default: under ./thunderdb-data)
      --store URL         or choose any store: memory, disk:DIR, redis://...
                          or memcached://...
      --name NAME         name the node (default: the host name)
      --http HOST:PORT    serve HTTP clients here (default: 127.0.0.1:8080)
      --redis HOST:PORT   also serve Redis clients, as at 127.0.0.1:6379
      --token @FILE       require this secret from clients and other nodes

Without --join, an empty node listens for two seconds: it rejoins a cluster
that expects its name at its address, and otherwise bootstraps a new one.

With --join it joins the cluster of the seed nodes, and retries until one of them
answers. Beside other nodes, it takes free ports and a free name unless they are given,
and prints its URL. To create a cluster on several machines, give all nodes the same
--join and --bootstrap-expect.`,
		Example: `  thunderdb serve
  thunderdb serve --join 127.0.0.1:7946    # each further node, in its own shell`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := setSecrets(cmd, cfg); err != nil {
				return err
			}
			if err := checkSeedsAreNotURLs(cmd.Context(), cfg.Cluster.Join); err != nil {
				return usageError{err}
			}
			if err := o.complete(cmd.Flags()); err != nil {
				return usageError{err}
			}
			schedule, err := o.backups.schedule()
			if err != nil {
				return usageError{err}
			}
			process.LimitHeap(server.HeapLimit())
			keepPrivate()
			setLogging(cmd, cfg, o.log)
			return serve(cmd.Context(), *cfg, o.data, schedule, cmd.OutOrStdout())
		},
	}
	o.addFlags(cmd)
	return cmd
}

// complete derives the rest of the node's configuration from the flags, and validates it.
func (o *serveOptions) complete(f *pflag.FlagSet) error {
	store, err := chooseStore(f)
	if err != nil {
		return err
	}
	o.cfg.Store.URL = store
	if store == "" && !f.Changed("store") { // checkServe refuses an empty one.
		useDefaultStore(&o.cfg.Store)
	}
	o.cfg.Store.NoSync = !o.sync
	if o.cfg.Deployment == "" {
		o.cfg.Deployment = string(ownSurroundings().deployment(o.cfg.Name))
	}
	useStandardPorts(f, &o.cfg.Listen)
	if err := checkServe(f, &o.cfg.Cluster); err != nil {
		return err
	}
	if err := checkDataFile(f.Lookup("data")); err != nil {
		return err
	}
	if f.Changed("data-header") {
		if o.data.path == "" {
			return errors.New("--data-header needs --data")
		}
		o.data.layout.NoHeader = !o.data.layout.Header
	}
	return o.cfg.Validate()
}

// useStandardPorts leaves the choice of the addresses that were not given to the server. A port that is
// announced explicitly is part of a port mapping, so it keeps its default.
func useStandardPorts(f *pflag.FlagSet, l *server.Listen) {
	l.StandardPorts = true
	for name, addr := range map[string]*string{"http": &l.HTTP, "gossip": &l.Gossip, "peer": &l.Peer} {
		if !f.Changed(name) && !f.Changed(name+"-advertise") {
			*addr = ""
		}
	}
}

// checkServe rejects explicit empty or zero flag values that server.Config would silently replace with
// defaults. It also converts an unset --replicas, and durations of 0 that mean never, to their server.Config
// values.
func checkServe(f *pflag.FlagSet, c *server.Cluster) error {
	for _, name := range []string{"name", "http", "gossip", "peer", "store", "gossip-advertise", "peer-advertise", "http-advertise", "tls-min-version"} {
		if f.Changed(name) && f.Lookup(name).Value.String() == "" {
			return fmt.Errorf("--%s is empty", name)
		}
	}
	switch {
	case originOf(f.Lookup("addr")) == fromCommandLine:
		return errors.New("serve takes no --addr; use --http for this node's address, or --join for that of a cluster")
	case f.Changed("join") && len(c.Join) == 0:
		return errors.New("--join is empty: list seed nodes, or omit it to bootstrap a new cluster")
	case f.Changed("allow-origin") && f.Lookup("allow-origin").Value.String() == "[]":
		return errors.New("--allow-origin is empty: specify an origin such as https://app.example.org, or omit it")
	case f.Changed("advertise") && f.Lookup("advertise").Value.String() == "":
		return errors.New("--advertise is empty: specify a host that other nodes can reach, or omit it")
	case f.Changed("bootstrap-expect") && c.BootstrapExpect < 1:
		return fmt.Errorf("--bootstrap-expect %d: want the number of nodes of the new cluster, at least 1", c.BootstrapExpect)
	case c.Weight < 1:
		return fmt.Errorf("--weight %d: want at least 1", c.Weight)
	case c.Replicas < 1:
		return fmt.Errorf("--replicas %d: want 1 to %d", c.Replicas, server.MaxReplicas)
	case !f.Changed("replicas"):
		c.Replicas = 0
	}
	return errors.Join(orNever("forget-after", &c.ForgetAfter), orNever("replace-after", &c.ReplaceAfter))
}

func orNever(flag string, after *time.Duration) error {
	if *after < 0 {
		return fmt.Errorf("--%s %s: want a duration, or 0 for never", flag, *after)
	}
	if *after == 0 {
		*after = -1
	}
	return nil
}

// serve runs a node until ctx is done or the node has left the cluster. In the background, it loads the initial
// data and runs the backup schedule, if they are set. The node stops if the load fails.
func serve(ctx context.Context, cfg server.Config, data initialData, schedule *backup.Schedule, stdout io.Writer) error {
	if schedule != nil {
		metrics := prometheus.NewRegistry()
		metrics.MustRegister(schedule.Metrics())
		if cfg.Metrics != nil {
			metrics.MustRegister(cfg.Metrics)
		}
		cfg.Metrics = metrics
		cfg.BackupErr = schedule.Err
	}
	s, err := server.New(cfg)
	if err != nil {
		return err
	}
	if cfg.Listen.HTTP == "" && s.HTTPAddr() != standardHTTP {
		_, _ = fmt.Fprintln(stdout, "This node serves", s.URL()) // The log has the URL too.
	}
	logOmittedFlags(&cfg)
	running, stop := context.WithCancel(ctx)
	var beside sync.WaitGroup
	beside.Go(func() { process.TuneHeap(running) })
	beside.Go(func() { cmemory.Run(running) })
	beside.Go(func() {
		if err := notifySystemd(running, s); err != nil {
			cfg.Logger.Warn("cannot notify systemd of readiness", "error", err)
		}
	})
	var loadErr error
	if data.path != "" {
		wait := startLoad(running, s, data, cfg.Logger.Named("data"), stop)
		beside.Go(func() { loadErr = wait() })
	}
	if schedule != nil {
		beside.Go(func() { runSchedule(running, schedule, s, &cfg) })
	}
	err = s.Run(running)
	stop()
	beside.Wait()
	return errors.Join(loadErr, err)
}

// logOmittedFlags names the flags for two things that new users expect: durable data and a Redis port.
func logOmittedFlags(cfg *server.Config) {
	if cfg.Store.URL == "memory" {
		cfg.Logger.Info("this node keeps its data only in memory; to keep it on disk, use --data-dir DIR")
	}
	if cfg.Listen.Redis == "" && cfg.Listen.RedisCluster == "" {
		cfg.Logger.Info("the Redis port is off; to serve Redis clients, use --redis HOST:PORT")
	}
}
