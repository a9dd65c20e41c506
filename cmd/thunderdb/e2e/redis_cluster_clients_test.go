package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// clusterLibrary is a Redis Cluster client with default settings.
type clusterLibrary struct {
	name    string
	writers int // how many goroutines share it
	set     func(key string) error
	scan    func() ([]string, error) // joins the keys of all masters
}

func goRedisCluster(t testing.TB, seeds []string) clusterLibrary {
	c := redis.NewClusterClient(&redis.ClusterOptions{Addrs: slices.Clone(seeds)})
	t.Cleanup(func() { c.Close() })
	return clusterLibrary{
		name: "go-redis", writers: 4,
		set: func(key string) error { return c.Set(t.Context(), key, "v", 0).Err() },
		scan: func() (keys []string, err error) {
			var mu sync.Mutex
			err = c.ForEachMaster(t.Context(), func(ctx context.Context, master *redis.Client) error {
				mu.Lock()
				defer mu.Unlock()
				it := master.Scan(ctx, 0, "", 1000).Iterator()
				for it.Next(ctx) {
					keys = append(keys, it.Val())
				}
				return it.Err()
			})
			return keys, err
		},
	}
}

func rueidisCluster(t testing.TB, seeds []string) clusterLibrary {
	var c rueidis.Client
	await(t, clusterPatience, func() (err error) {
		c, err = rueidis.NewClient(rueidis.ClientOption{InitAddress: slices.Clone(seeds)})
		if err == nil && c.Mode() != rueidis.ClientModeCluster {
			c.Close()
			return fmt.Errorf("rueidis chose the mode %s", c.Mode())
		}
		return err
	})
	t.Cleanup(c.Close)
	return clusterLibrary{
		name: "rueidis", writers: 4,
		set: func(key string) error { return c.Do(t.Context(), c.B().Set().Key(key).Value("v").Build()).Error() },
		scan: func() (keys []string, err error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // it retries reads without a limit
			defer cancel()
			for _, master := range c.Nodes() {
				role, roleErr := master.Do(ctx, master.B().Info().Section("replication").Build()).ToString()
				err = errors.Join(err, roleErr)
				if !strings.Contains(role, "role:master") { // Nodes includes replicas.
					continue
				}
				scanner := rueidis.NewScanner(func(cursor uint64) (rueidis.ScanEntry, error) {
					return master.Do(ctx, master.B().Scan().Cursor(cursor).Count(1000).Build()).AsScanEntry()
				})
				for key := range scanner.Iter() {
					keys = append(keys, key)
				}
				err = errors.Join(err, scanner.Err())
			}
			return keys, err
		},
	}
}

func redisPyCluster(t testing.TB, seeds []string) clusterLibrary {
	return scriptedCluster(t, "redis-py", debianPython, "testdata/redis_cluster.py", seeds)
}

// scriptedCluster runs a script that answers the lines "set KEY" and "scan".
func scriptedCluster(t testing.TB, name, interpreter, script string, seeds []string) clusterLibrary {
	cmd := exec.CommandContext(t.Context(), interpreter, append([]string{script}, seeds...)...)
	cmd.Stderr = os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() })
	replies := bufio.NewReader(out)
	call := func(line string) ([]string, error) {
		fmt.Fprintln(in, line)
		reply, err := replies.ReadString('\n')
		if rest, ok := strings.CutPrefix(reply, "ok"); ok {
			return strings.Fields(rest), err
		}
		return nil, errors.Join(errors.New(reply), err)
	}
	return clusterLibrary{
		name: name, writers: 1,
		set: func(key string) error {
			_, err := call("set " + key)
			return err
		},
		scan: func() ([]string, error) { return call("scan") },
	}
}
