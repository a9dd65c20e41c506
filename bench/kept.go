package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	thunder "github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/launch"
)

// kept is a cluster whose directory outlives the run, so that a failure does not cost the load.
type kept struct {
	metered
	progress
}

// progress is what a kept cluster remembers between runs.
type progress struct {
	Network launch.Subnet
	Nodes   int
	Keys    int // the size that the directory was created for
	Loaded  int // how many of Keys are written
	Light   int // the acknowledged light writes
	// LoadedAt is when the load ended.
	LoadedAt time.Time
	// The light writes in [BackedUp, Discarded) came after the last backup of a cluster that was then deleted.
	BackedUp, Discarded int
	Steps               map[string]*outcome // of the trial, by name
}

// lightRecords are written at lightRate keys a second during the measurements.
var lightRecords = records{prefix: "light", size: 56}

const lightRate = 20

// openKept reads the progress in dir, if there is any. It starts no node.
func openKept(dir string, keys int) (*kept, error) {
	k := &kept{progress: progress{Network: launch.NewSubnet(), Nodes: 3, Keys: keys, Steps: map[string]*outcome{}}}
	k.cluster = &cluster{dir: dir}
	text, err := os.ReadFile(k.progressFile())
	if errors.Is(err, fs.ErrNotExist) {
		return k, errors.Join(os.MkdirAll(dir, 0o755), k.saveProgress())
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &k.progress); err != nil {
		return nil, fmt.Errorf("%s: %w", k.progressFile(), err)
	}
	if k.Keys != keys {
		return nil, fmt.Errorf("%s is from a run of another size", dir)
	}
	return k, nil
}

func (k *kept) progressFile() string { return filepath.Join(k.dir, "progress.json") }

func (k *kept) backupDir() string { return filepath.Join(k.dir, "backups") }

func (k *kept) saveProgress() error {
	text, err := json.MarshalIndent(k.progress, "", "\t")
	if err != nil {
		return err
	}
	return os.WriteFile(k.progressFile(), text, 0o600)
}

// startAll starts the nodes, and waits until the cluster is healthy.
func (k *kept) startAll(ctx context.Context, program string) error {
	k.cluster = &cluster{system: cappedNodes(program), Subnet: k.Network, dir: k.dir}
	for range k.Nodes {
		if err := k.addNode(); err != nil {
			return err
		}
	}
	if err := k.awaitReady(ctx); err != nil {
		return err
	}
	return k.awaitHealthy(ctx)
}

// whileUp starts the nodes for use, and then stops them.
func (k *kept) whileUp(ctx context.Context, program string, use func() error) error {
	defer func() { k.kill() }() // startAll replaces the cluster.
	if err := k.startAll(ctx, program); err != nil {
		return err
	}
	err := errors.Join(use(), k.saveProgress())
	for _, node := range k.running() {
		err = errors.Join(err, k.stop(context.WithoutCancel(ctx), node, syscall.SIGTERM))
	}
	return err
}

// underWrites inserts light records while do runs, and returns the latency of the slowest, with its retries.
func (k *kept) underWrites(ctx context.Context, do func() error) (slowest time.Duration, _ error) {
	writing, finish := context.WithCancel(ctx)
	next := k.Light
	to := &retrier{cluster: k.cluster}
	defer to.disconnect()
	written := make(chan error)
	go func() {
		ticker := time.NewTicker(time.Second / lightRate)
		defer ticker.Stop()
		for ; writing.Err() == nil; <-ticker.C {
			began := time.Now()
			err := to.do(ctx, func(conn *respClient) error { return lightRecords.set(conn, lightRecords.keys(next, next+1)) })
			if err != nil {
				written <- fmt.Errorf("light write: %w", err)
				return
			}
			slowest = max(slowest, time.Since(began))
			next++
		}
		written <- nil
	}()
	err := do()
	finish()
	err = errors.Join(err, <-written)
	k.Light = next
	return slowest, err
}

// checkReplicas returns an error unless all replicas of keys have the same version. Unlike a read, it repairs nothing.
func (k *kept) checkReplicas(ctx context.Context, keys []string) error {
	return k.withClient(0, func(db *thunder.Client) error {
		for _, key := range keys {
			placement, err := db.Explain(ctx, key)
			if err != nil {
				return err
			}
			for _, replica := range placement.Replicas {
				if replica.State != "live" || replica.Version != placement.Replicas[0].Version {
					return fmt.Errorf("the replicas of %s differ: %+v", key, placement.Replicas)
				}
			}
		}
		return nil
	})
}

// backUp takes a backup, checks that it is incremental or full as wanted, and returns the number of its records.
func (k *kept) backUp(ctx context.Context, incremental bool) (count int, _ error) {
	if err := k.cli(ctx, "backup", k.backupDir(), fmt.Sprint("--whole=", !incremental)); err != nil {
		return 0, err
	}
	paths, err := filepath.Glob(filepath.Join(k.backupDir(), "*", "manifest.json"))
	if len(paths) == 0 {
		return 0, errors.Join(err, errors.New("the backup has no manifest"))
	}
	text, err := os.ReadFile(paths[len(paths)-1]) // The names start with the time.
	if err != nil {
		return 0, err
	}
	var manifest struct {
		After string
		Files []struct{ Records int }
	}
	if err := json.Unmarshal(text, &manifest); err != nil {
		return 0, err
	}
	if incremental && manifest.After == "" {
		return 0, errors.New("the backup is full instead of incremental")
	}
	for _, file := range manifest.Files {
		count += file.Records
	}
	return count, nil
}
