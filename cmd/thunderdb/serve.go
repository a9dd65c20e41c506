package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/backup"
	"github.com/thunderdb/thunderdb/internal/heaptune"
	"github.com/thunderdb/thunderdb/server"
)

func newServeCommand() *cobra.Command {
	host, _ := os.Hostname()
	var cfg server.Config
	log := newLogFlags("info")
	var data string
	var backups backupFlags
	var synced bool
	cmd := &cobra.Command{
		Use:        "serve",
		SuggestFor: []string{"start", "run", "server", "join"},
		Short:      "Start a node",
		Long: `Start a node. Alone it founds a cluster; with --join it joins the one that the
seeds belong to, and tries them for ever.`,
		Example: `  thunderdb serve
  thunderdb serve --name n2 --join 127.0.0.1:7946 \
      --http 127.0.0.1:8081 --gossip 127.0.0.1:7956 --peer 127.0.0.1:7957`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := setSecrets(cmd, &cfg); err != nil {
				return err
			}
			cfg.Store.NoSync = !synced
			err := checkServe(cmd.Flags(), &cfg.Cluster)
			var schedule *backup.Schedule
			if err == nil {
				schedule, err = backups.schedule()
			}
			if err == nil {
				err = byFlags(cfg.Validate())
			}
			if _, missing := os.Stat(data); data != "" && missing != nil && err == nil {
				err = fmt.Errorf("--data: %w", missing)
			}
			if err != nil {
				return usageError{err}
			}
			heaptune.Limit(server.HeapLimit())
			keepPrivate()
			cfg.Logger = log.logger(cmd.ErrOrStderr())
			return byFlags(serve(cmd.Context(), cfg, data, schedule))
		},
	}
	f := cmd.Flags()
	f.StringVar(&cfg.Name, "name", host, "name of the node, unique in the cluster")
	f.StringVar(&cfg.Tokens, "tokens", "", "`FILE` with the tokens of clients that may do less than who shows --token, a line for each as docs/api.md says; it is read again when it changes")
	f.BoolVar(&cfg.TLS.ClientAuth, "tls-client-auth", false, "take only clients with a certificate of --tls-ca")
	f.BoolVar(&cfg.TLS.Optional, "tls-optional", false, "take clients and nodes without TLS, too, while a cluster changes to it node by node")
	f.StringVar(&cfg.Listen.HTTP, "http", "127.0.0.1:8080", "host:port for clients")
	f.StringVar(&cfg.Listen.Redis, "redis", "", "host:port for clients that speak Redis's protocol, as in 127.0.0.1:6379 (default: none)")
	f.StringVar(&cfg.Listen.Gossip, "gossip", "127.0.0.1:7946", "host:port for gossip, UDP and TCP")
	f.StringVar(&cfg.Listen.Peer, "peer", "127.0.0.1:7947", "host:port for the other nodes")
	f.StringVar(&cfg.Listen.Advertise, "advertise", "", "host that others reach this node at (default: where it listens)")
	f.StringSliceVar(&cfg.Listen.AllowHost, "allow-host", nil, "further host name that clients may have for this node, such as a proxy's; repeatable. A node without --token refuses names that it does not know, for a web page's own may lead to it")
	f.BoolVar(&cfg.Insecure, "insecure", false, insecureUsage)
	f.StringSliceVar(&cfg.Cluster.Join, "join", nil, "gossip host:port of a node of the cluster to join; repeatable, comma-separated, and a DNS name may stand for many")
	f.BoolVar(&cfg.Cluster.Bootstrap, "bootstrap", false, "found a cluster once a majority of the nodes at --join has been up for 5 s and none of them is in one; may be set on all of them, and stay; implied without --join")
	f.StringVar(&cfg.Store.URL, "store", "memory", "where entries are kept: memory, disk:DIR, redis://[USER:PASSWORD@]HOST:PORT[,HOST:PORT...][/DB] or memcached://HOST:PORT[,HOST:PORT...]")
	f.BoolVar(&synced, "sync", true, "with --store disk:DIR, acknowledge a write when it is on the disk. Without, a crash of the process or of the machine loses the last writes, acknowledged ones included")
	f.Var((*byteSize)(&cfg.Store.MaxMemory), "max-memory", "what --store memory may take; above it writes get 507, while reads and deletes go on (default: half of the container's or the machine's)")
	f.IntVar(&cfg.Cluster.Replicas, "replicas", 3, "nodes that hold each key, 1 to 7, or as many as there are; the founder of a cluster says it for all")
	cfg.Cluster.ForgetAfter, cfg.Cluster.ReplaceAfter = time.Hour, time.Minute
	f.Var((*duration)(&cfg.Cluster.ForgetAfter), "forget-after", "remove a member that was down for this long, where others can take over its copies; 0 is never")
	f.Var((*duration)(&cfg.Cluster.ReplaceAfter), "replace-after", "have a new node take the place of a member that was down for this long, where nothing is lost by it; until then it waits for that one. 0 is never")
	f.StringSliceVar(&cfg.Cluster.Replace, "replace", nil, "name of a member that is down for good, whose place this new node takes at once; repeatable")
	_ = cmd.RegisterFlagCompletionFunc("replace", completeLost) // fails where there is no such flag
	f.Var((*byteSize)(&cfg.Limits.Transfer), "transfer-rate", "most bytes a second that this node takes over when data moves or is repaired, as in 64MiB (default: no limit)")
	f.StringVar(&data, "data", "", "load `FILE` in the background, as thunderdb import does")
	f.StringVar(&backups.target, "backup", "", "back up the cluster to this `TARGET` regularly, as thunderdb backup does: a directory that all nodes share, or s3://BUCKET/PREFIX. Of all nodes with this flag one does it, as long as it is up")
	backups.every, backups.keep = time.Hour, 7*24*time.Hour
	f.Var((*duration)(&backups.every), "backup-every", "how often --backup does it")
	f.Var((*duration)(&backups.keep), "backup-keep", "remove backups that are older and that no younger one needs; the newest always stays. 0 removes none")
	f.IntVar(&cfg.Cluster.Weight, "weight", 1, "share of the keys that this node takes, relative to the others'")
	f.StringVar(&cfg.Cluster.Zone, "zone", "", "failure zone of this node")
	cfg.Limits.Value = 1 << 20
	f.Var((*byteSize)(&cfg.Limits.Value), "max-value", "largest value that is taken")
	f.Var(&log.level, "log-level", "lowest `LEVEL` that is logged: trace, debug, info, warn or error")
	f.Var(&log.format, "log-format", "how it is logged")
	return cmd
}

// checkServe checks flags of which a zero or empty value would stand for a default in a
// server.Config, and has the others say so.
func checkServe(f *pflag.FlagSet, c *server.Cluster) error {
	for _, name := range []string{"name", "http", "gossip", "peer", "store"} {
		if f.Lookup(name).Value.String() == "" {
			return fmt.Errorf("--%s is empty", name)
		}
	}
	switch {
	case f.Changed("join") && len(c.Join) == 0:
		return errors.New("--join is empty: a node without seeds founds a cluster of its own")
	case f.Changed("advertise") && f.Lookup("advertise").Value.String() == "":
		return errors.New("--advertise is empty: name a host that the other nodes reach, or leave it out")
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

// serve runs a node until ctx ends or it has left the cluster. Beside it loads a file into it, and
// makes backups, where these are not "" and nil.
func serve(ctx context.Context, cfg server.Config, data string, schedule *backup.Schedule) error {
	if schedule != nil {
		cfg.Metrics = schedule.Metrics()
	}
	s, err := server.New(cfg)
	if err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	var beside sync.WaitGroup
	beside.Go(func() { heaptune.Run(running) })
	beside.Go(func() {
		if err := notifySystemd(running, s); err != nil {
			cfg.Logger.Warn("systemd is not told whether the node is ready", "error", err)
		}
	})
	if data != "" {
		beside.Go(func() { load(running, s, &cfg, data) })
	}
	if schedule != nil {
		beside.Go(func() { runSchedule(running, schedule, s, &cfg) })
	}
	err = s.Run(ctx)
	stop()
	beside.Wait()
	return err
}
