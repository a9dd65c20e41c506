//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"
)

const (
	churnRate  = 2000 // new keys per second
	churnBatch = 200  // keys per pipeline
	churnConns = 16   // pipelines in flight, so that slow replies do not lower the rate
)

// Short-lived keys are never refused, the space they take levels off, and their tombstones go.
func TestChurn(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"memory-ttl", "memory-del", "disk-ttl"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := newNodes(t, 3)
			for i, n := range nodes {
				store := "--max-memory=32MiB"
				if strings.HasPrefix(name, "disk") {
					store = "--store=disk:" + t.TempDir()
				}
				n.args = append(n.args, store, "--redis", n.ip+":6379")
				if i > 0 {
					n.args = append(n.args, "--join", nodes[0].ip+":7946")
				}
				n.start()
			}
			awaitMembers(t, nodes, 3)
			sizes := churn(t, nodes[0], strings.HasSuffix(name, "del"), max(soakTime(t), 2*time.Minute), 90*churnRate)
			half := len(sizes) / 2
			early, late := slices.Max(sizes[:half]), slices.Max(sizes[half:])
			allowed := early * 3 / 2
			if strings.HasPrefix(name, "disk") {
				allowed += 128 << 20 // the write-ahead logs take minutes to reach their final size
			}
			if late > allowed {
				t.Errorf("the store grew from %d to %d bytes", early, late)
			}
			await(t, 3*time.Minute, func() error {
				if tombstones, _ := fullestStore(t, nodes[0]); tombstones > 0 {
					return fmt.Errorf("%d tombstones are left", tombstones)
				}
				return nil
			})
		})
	}
}

// With one of three members down for 30 minutes, short-lived keys are never refused. When it returns
// with its old data and is needed for a majority, no deleted key is back and no write is lost.
func TestChurnWhileAMemberIsDown(t *testing.T) {
	t.Parallel()
	nodes := newNodes(t, 3)
	for i, n := range nodes {
		store := "--max-memory=32MiB"
		if i == 2 {
			store = "--store=disk:" + t.TempDir()
		}
		n.args = append(n.args, store, "--redis", n.ip+":6379")
		if i > 0 {
			n.args = append(n.args, "--join", nodes[0].ip+":7946")
		}
		n.start()
	}
	awaitMembers(t, nodes, 3)
	db := redis.NewClient(&redis.Options{Addr: nodes[0].ip + ":6379"})
	defer db.Close()
	each := func(do func(key string) error) (err error) {
		for i := 0; i < 300 && err == nil; i++ {
			err = do(fmt.Sprint(i))
		}
		return err
	}
	ctx := t.Context()
	if err := each(func(key string) error { return db.MSet(ctx, "gone"+key, "old", "kept"+key, "old").Err() }); err != nil {
		t.Fatal(err)
	}
	nodes[2].kill()
	err := each(func(key string) error {
		return errors.Join(db.Del(ctx, "gone"+key).Err(), db.Set(ctx, "kept"+key, "new", 0).Err())
	})
	if err != nil {
		t.Fatal(err)
	}
	length := 30 * time.Minute
	if os.Getenv("SOAK_TIME") != "" {
		length = soakTime(t)
	}
	churn(t, nodes[0], false, length, math.MaxInt)
	nodes[1].kill()
	nodes[2].start()
	await(t, time.Minute, func() error {
		return each(func(key string) error {
			values, err := db.MGet(ctx, "gone"+key, "kept"+key).Result()
			if err == nil && (values[0] != nil || values[1] != "new") {
				t.Fatalf("gone%s and kept%[1]s are %v", key, values)
			}
			return err
		})
	})
}

// churn writes new keys at churnRate, and returns the largest store's size for every ten seconds.
func churn(t *testing.T, n *node, deletes bool, length time.Duration, maxTombstones int64) (sizes []int64) {
	t.Helper()
	db := redis.NewClient(&redis.Options{Addr: n.ip + ":6379", MaxRetries: -1, ReadTimeout: 15 * time.Second, PoolSize: churnConns})
	defer db.Close()
	batches, ctx := errgroup.WithContext(t.Context())
	batches.SetLimit(churnConns)
	began := time.Now()
	for sent := 0; sent < churnRate*int(length.Seconds()) && ctx.Err() == nil; {
		time.Sleep(time.Until(began.Add(time.Duration(sent) * time.Second / churnRate)))
		first := sent
		batches.Go(func() error { return writeSessions(ctx, db, first, deletes) })
		sent += churnBatch
		if sent%(10*churnRate) == 0 {
			tombstones, size := fullestStore(t, n)
			sizes = append(sizes, size)
			t.Logf("%.0f s: %d keys written, %d tombstones, store %.1f MiB, RSS %d MiB",
				time.Since(began).Seconds(), sent, tombstones, float64(size)/(1<<20), residentMemory(n.cmd.Process.Pid)>>20)
			if tombstones > maxTombstones {
				t.Errorf("%d tombstones are more than %d", tombstones, maxTombstones)
			}
		}
	}
	if err := batches.Wait(); err != nil {
		t.Fatal(err)
	}
	return sizes
}

// writeSessions writes a batch of keys, and either deletes them or lets them expire.
func writeSessions(ctx context.Context, db *redis.Client, first int, deletes bool) error {
	sets, dels, value := db.Pipeline(), db.Pipeline(), strings.Repeat("v", 100)
	for i := range churnBatch {
		if key := fmt.Sprintf("session:%025d", first+i); deletes {
			sets.Set(ctx, key, value, 0)
			dels.Del(ctx, key)
		} else {
			sets.Set(ctx, key, value, 500*time.Millisecond)
		}
	}
	for _, pipeline := range []redis.Pipeliner{sets, dels} {
		if _, err := pipeline.Exec(ctx); err != nil {
			return fmt.Errorf("after %d keys: %w", first, err)
		}
	}
	return nil
}

func fullestStore(t *testing.T, n *node) (tombstones, size int64) {
	t.Helper()
	cluster, err := n.status()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range cluster.Members {
		tombstones, size = max(tombstones, m.Tombstones), max(size, m.StoreBytes)
	}
	return tombstones, size
}
