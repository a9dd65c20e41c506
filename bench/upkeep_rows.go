package main

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/internal/launch"
)

const scannedKeys = 5000

// upkeepRow is an operation, which checks its own result.
type upkeepRow struct {
	flag, name string
	measure    func(*upkeep, context.Context) (expense, error)
}

// upkeepRows starts with the backup, which would otherwise repeat the writes of the other rows.
func upkeepRows() []upkeepRow {
	return []upkeepRow{
		{"backup", "incremental backup of 1,000 changes", (*upkeep).incrementalBackup},
		{"scan", "`SCAN` of 5,000 keys", (*upkeep).scan},
		{"idle", "idle minute", (*upkeep).idleMinute},
		{"restart", "clean restart", restartAfter(syscall.SIGTERM)},
		{"kill", "restart after a kill", restartAfter(syscall.SIGKILL)},
		{"catchup", "catching up on 1,000 writes, hints lost", (*upkeep).catchUp},
	}
}

func (u *upkeep) measureUnderWrites(ctx context.Context, do func() error) (expense, error) {
	return u.measure(ctx, func() error {
		_, err := u.underWrites(ctx, do)
		return err
	})
}

// change overwrites keys all over the store, and returns them.
func (u *upkeep) change(ctx context.Context) ([]string, error) {
	changed := u.data.sample(changedKeys, u.size)
	u.data = u.data.revised()
	return changed, u.data.write(ctx, u.cluster, changed)
}

func (u *upkeep) incrementalBackup(ctx context.Context) (expense, error) {
	u.busy.Lock()
	defer u.busy.Unlock()
	if err := u.cli(ctx, "backup", u.backupDir()); err != nil {
		return expense{}, err
	}
	if _, err := u.change(ctx); err != nil {
		return expense{}, err
	}
	var count int
	used, err := u.measureUnderWrites(ctx, func() (err error) {
		count, err = u.backUp(ctx, true)
		return err
	})
	if err != nil {
		return used, err
	}
	if count < changedKeys || count > changedKeys+u.Light {
		return used, fmt.Errorf("the backup has %d records, for %d changes and %d light writes", count, changedKeys, u.Light)
	}
	// The changes can be a tenth of a smaller store. Its next start reclaims their garbage, which would flatter a ratio.
	return used, u.restart(ctx, absentNode, syscall.SIGTERM)
}

// scan uses the default page size of Redis.
func (u *upkeep) scan(ctx context.Context) (expense, error) {
	u.busy.Lock()
	defer u.busy.Unlock()
	listed := map[string]bool{}
	used, err := u.measureUnderWrites(ctx, func() error {
		return u.withRESP(func(conn *respClient) error {
			return scanPages(conn, 10, func(page []string) bool {
				for _, key := range page {
					listed[key] = true
				}
				return len(listed) < scannedKeys
			})
		})
	})
	if err == nil && len(listed) < scannedKeys {
		err = fmt.Errorf("SCAN has ended after %d keys", len(listed))
	}
	return used, err
}

func (u *upkeep) idleMinute(ctx context.Context) (expense, error) {
	used, err := u.measure(ctx, func() error { return launch.Sleep(ctx, time.Minute) })
	return used, errors.Join(err, u.checkSize())
}

func restartAfter(signal syscall.Signal) func(*upkeep, context.Context) (expense, error) {
	return func(u *upkeep, ctx context.Context) (expense, error) {
		used, err := u.measureUnderWrites(ctx, func() error {
			if err := u.stop(ctx, absentNode, signal); err != nil {
				return err
			}
			return u.bringBack(ctx)
		})
		return used, errors.Join(err, u.checkSize())
	}
}

// bringBack starts the absent node, and waits until it has compared its data with its peers, and all scans have ended.
func (u *upkeep) bringBack(ctx context.Context) error {
	if err := u.resume(ctx, absentNode); err != nil {
		return err
	}
	if err := u.awaitHealthy(ctx); err != nil {
		return err
	}
	err := launch.Await(ctx, time.Second, 10*time.Minute, func() error {
		metrics, err := u.metrics(ctx, absentNode)
		if err == nil && metrics["thunderdb_last_comparison_timestamp_seconds"] == 0 {
			return errors.New("the node has not compared its data")
		}
		return err
	})
	if err != nil {
		return err
	}
	return u.awaitQuiet(ctx)
}

func (u *upkeep) catchUp(ctx context.Context) (expense, error) {
	if err := u.stop(ctx, absentNode, syscall.SIGTERM); err != nil {
		return expense{}, err
	}
	missed, err := u.change(ctx)
	if err != nil {
		return expense{}, err
	}
	if err := u.loseHints(ctx); err != nil {
		return expense{}, err
	}
	used, err := u.measureUnderWrites(ctx, func() error { return u.bringBack(ctx) })
	if err != nil {
		return used, err
	}
	return used, errors.Join(u.checkReplicas(ctx, missed), u.data.verify(ctx, u.cluster, missed))
}

// loseHints kills and restarts the running nodes, whose hints are only in memory.
func (u *upkeep) loseHints(ctx context.Context) error {
	nodes := u.running()
	for _, node := range nodes {
		if err := u.stop(ctx, node, syscall.SIGKILL); err != nil {
			return err
		}
	}
	if err := u.resume(ctx, nodes...); err != nil {
		return err
	}
	hints, err := u.sumOf(ctx, "thunderdb_hints")
	if err != nil {
		return err
	}
	const ownWrites = 10 // A node that becomes the transaction executor writes a few keys.
	if hints > ownWrites {
		return fmt.Errorf("%.0f hints have survived", hints)
	}
	return u.awaitQuiet(ctx)
}

func (u *upkeep) checkSize() error {
	return u.withRESP(func(conn *respClient) error {
		size, err := redis.Int(conn.Do("DBSIZE"))
		if want := u.size + u.Light; err == nil && size != want {
			return fmt.Errorf("DBSIZE is %d, want %d", size, want)
		}
		return err
	})
}
