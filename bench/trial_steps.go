package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/gomodule/redigo/redis"
)

// The trial has most of its bytes in large records, and most of its keys in small ones.
var (
	trialLarge = records{prefix: "large", size: 50_000}
	trialSmall = records{prefix: "small", size: 56}
	// A hint holds its key, so longKeys of these overflow the hints of two nodes.
	trialLong = records{prefix: strings.Repeat("long", 247), size: 56}
)

const (
	upgradeStep = "upgrade"
	longKeys    = 120_000
	// changedKeys is the size of a change that a catch-up or an incremental backup must find.
	changedKeys = 1000
	// absentNode is the node that has the outages.
	absentNode = 2
)

func (t *trial) steps() []trialStep {
	return []trialStep{
		{name: "load", run: t.loadMost},
		{name: upgradeStep, run: t.upgrade, lightWrites: true},
		{name: "load the rest", run: t.loadRest},
		{name: "rolling restart", run: t.rollingRestart, lightWrites: true},
		{name: "outage", run: t.outage, lightWrites: true},
		{name: "join", run: t.joinNode, lightWrites: true},
		{name: "full backup", run: t.fullBackup, lightWrites: true},
		{name: "incremental backup", prepare: t.changeKeys, run: t.incrementalBackup, lightWrites: true},
		{name: "restore", prepare: t.replaceCluster, run: t.restore, lightWrites: true},
		{name: "verify", run: t.verify},
	}
}

func (t *trial) loadMost(ctx context.Context) (string, error) {
	if t.Loaded == 0 {
		if err := trialSmall.write(ctx, t.cluster, trialSmall.keys(0, t.smallKeys)); err != nil {
			return "", err
		}
	}
	return "", t.loadUpTo(ctx, t.Keys*4/5)
}

func (t *trial) loadRest(ctx context.Context) (string, error) { return "", t.loadUpTo(ctx, t.Keys) }

func (t *trial) loadUpTo(ctx context.Context, end int) error {
	for t.Loaded < end {
		part := trialLarge.keys(t.Loaded, min(end, t.Loaded+5000))
		if t.sorted {
			part = inStoredOrder(trialLarge.keys(t.Loaded, end))
		}
		if err := trialLarge.write(ctx, t.cluster, part); err != nil {
			return err
		}
		t.Loaded += len(part)
		used, err := t.total(ctx)
		if err := errors.Join(err, t.saveProgress()); err != nil {
			return err
		}
		log.Printf("loaded %d of %d large values; the nodes have used %.0f CPU seconds and written %.1f GB", t.Loaded, t.Keys, used.CPU, used.DiskWritten/1e9)
	}
	return t.awaitHealthy(ctx)
}

// upgrade includes the time in which the new binary builds its summaries and indexes.
func (t *trial) upgrade(ctx context.Context) (string, error) {
	t.program = t.current
	return t.rollingRestart(ctx)
}

func (t *trial) rollingRestart(ctx context.Context) (string, error) {
	for node := range t.Nodes {
		if err := t.restart(ctx, node, syscall.SIGTERM); err != nil {
			return "", err
		}
	}
	return "", t.awaitQuiet(ctx)
}

// overwritten returns the number of small keys that the outage overwrites.
func (t *trial) overwritten() int { return t.smallKeys / 5 }

// outage kills a node, fills the hints, overwrites small keys, and lets the node catch up.
func (t *trial) outage(ctx context.Context) (string, error) {
	if err := t.stop(ctx, absentNode, syscall.SIGKILL); err != nil {
		return "", err
	}
	if err := trialLong.write(ctx, t.cluster, trialLong.keys(0, longKeys)); err != nil {
		return "", err
	}
	if err := trialSmall.revised().write(ctx, t.cluster, trialSmall.keys(0, t.overwritten())); err != nil {
		return "", err
	}
	hints, err := t.sumOf(ctx, "thunderdb_hints")
	if err != nil {
		return "", err
	}
	missed := longKeys + t.overwritten()
	if int(hints) >= missed {
		return "", fmt.Errorf("the hints have not overflowed: there are %.0f for %d keys", hints, missed)
	}
	used, err := t.measurePart(ctx, func() error {
		if err := t.resume(ctx, absentNode); err != nil {
			return err
		}
		return t.awaitHealthy(ctx)
	})
	if err != nil {
		return "", err
	}
	observed := fmt.Sprintf("%d missed writes left %.0f hints. Catching up took %.0f s and %.0f CPU seconds, and read %.0f MB of entries",
		missed, hints, used.Seconds, used.CPU, used.Entries/1e6)
	return observed, t.checkReplicas(ctx, slices.Concat(trialLong.sample(2500, longKeys), trialSmall.sample(2500, t.overwritten())))
}

func (t *trial) fullBackup(ctx context.Context) (string, error) {
	if err := os.RemoveAll(t.backupDir()); err != nil {
		return "", err
	}
	_, err := t.backUp(ctx, false)
	return "", err
}

// changeKeys overwrites the first large keys, and deletes the first small ones.
func (t *trial) changeKeys(ctx context.Context) error {
	if err := trialLarge.revised().write(ctx, t.cluster, trialLarge.keys(0, changedKeys)); err != nil {
		return err
	}
	return t.withRESP(func(conn *respClient) error {
		return conn.pipeline(each(trialSmall.keys(0, changedKeys), func(key string) args { return args{"DEL", key} })...)
	})
}

func (t *trial) incrementalBackup(ctx context.Context) (string, error) {
	t.BackedUp = t.Light
	count, err := t.backUp(ctx, true)
	return fmt.Sprintf("%d records, after %d large overwrites and as many deletions", count, changedKeys), err
}

// replaceCluster deletes all stores, and starts three empty nodes.
func (t *trial) replaceCluster(ctx context.Context) error {
	t.kill()
	for node := range t.Nodes {
		if err := os.RemoveAll(t.path("data", node)); err != nil {
			return err
		}
	}
	t.Nodes = t.nodes
	t.Discarded = t.Light
	return t.startAll(ctx, t.current)
}

func (t *trial) restore(ctx context.Context) (string, error) {
	if err := t.cli(ctx, "restore", t.backupDir(), "--yes"); err != nil {
		return "", err
	}
	return "", t.awaitHealthy(ctx)
}

// verify reads every value, and checks that SCAN lists those keys and no others.
func (t *trial) verify(ctx context.Context) (string, error) {
	listed, err := t.listKeys()
	if err != nil {
		return "", err
	}
	total := len(listed)
	light := slices.Concat(lightRecords.keys(0, t.BackedUp), lightRecords.keys(t.Discarded, t.Light))
	for _, key := range lightRecords.keys(t.BackedUp, t.Discarded) {
		if listed[key] { // A backup may contain writes that came after its start.
			light = append(light, key)
		}
	}
	for family, keys := range map[records][]string{
		trialLarge.revised(): trialLarge.keys(0, changedKeys),
		trialLarge:           trialLarge.keys(changedKeys, t.Keys),
		trialSmall.revised(): trialSmall.keys(changedKeys, t.overwritten()),
		trialSmall:           trialSmall.keys(t.overwritten(), t.smallKeys),
		trialLong:            trialLong.keys(0, longKeys),
		lightRecords:         light,
	} {
		if err := family.verify(ctx, t.cluster, inStoredOrder(keys)); err != nil {
			return "", err
		}
		for _, key := range keys {
			if !listed[key] {
				return "", fmt.Errorf("SCAN has skipped %s", key)
			}
			delete(listed, key)
		}
	}
	if len(listed) > 0 {
		return "", fmt.Errorf("%d keys should not exist", len(listed))
	}
	return fmt.Sprintf("all %d keys have their values, and `SCAN` and `DBSIZE` find no others", total), nil
}

// listKeys returns the keys that SCAN finds, if DBSIZE agrees.
func (t *trial) listKeys() (map[string]bool, error) {
	listed := map[string]bool{}
	return listed, t.withRESP(func(conn *respClient) error {
		err := scanPages(conn, 200, func(page []string) bool {
			for _, key := range page {
				listed[key] = true
			}
			return true
		})
		if err != nil {
			return err
		}
		size, err := redis.Int(conn.Do("DBSIZE"))
		if err == nil && size != len(listed) {
			return fmt.Errorf("DBSIZE is %d, but SCAN finds %d keys", size, len(listed))
		}
		return err
	})
}
