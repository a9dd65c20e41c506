package nodetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// loadMissing stores the value "restored" under the keys that do not exist, as a restore does. It returns the first failure.
func loadMissing(c *Cluster, through string, keys ...string) error {
	var failure error
	var once sync.Once
	load := c.Node(through).Load(c.t.Context(), func(f node.Failure) { once.Do(func() { failure = f.Err }) })
	var err error
	for _, key := range keys {
		err = errors.Join(err, load.Add(node.Record{Key: []byte(key), Value: []byte("restored"), Create: true}))
	}
	err = errors.Join(err, load.Close())
	return errors.Join(err, failure)
}

// A client's write waits in a stalled store, so the load does not see it. By then, even a backdated version is newer.
func TestCreatingLoadKeepsAStalledWrite(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		key, substitute, third := withTwoCoordinators(c)
		c.Network().Transit("n2", third, Transit{Delay: 30 * time.Millisecond})
		c.Pass(time.Second)
		c.Hang(third, false)
		var others sync.WaitGroup
		others.Go(func() {
			c.Pass(skew.Backdate + 250*time.Millisecond)
			c.Unhang(third)
		})
		others.Go(func() {
			c.Pass(skew.Backdate + 200*time.Millisecond)
			if err := loadMissing(c, "n2", key); err != nil {
				t.Error(err)
			}
		})
		write := opkind.NewBlind(kv.Put, kv.Entry{Key: []byte(key), Value: []byte("newer")})
		reply := c.Do(t.Context(), substitute, &write)
		others.Wait()
		must(t, reply.Err)
		if got, err := c.Get("n2", key, ""); got != "newer" {
			t.Errorf("got %q, %v, want the acknowledged write", got, err)
		}
	})
}

func TestCreatingLoadStoresEveryRecord(t *testing.T) {
	t.Parallel()
	for name, disturb := range map[string]func(c *Cluster, dice *rand.Rand){
		"join and leave": faults["join and leave"],
		"one store is full": func(c *Cluster, _ *rand.Rand) {
			c.FailStore("n3", kv.ErrFull)
			c.Pass(time.Second)
			c.FailStore("n3", nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario(t, Options{}, func(t *testing.T, c *Cluster) {
				c.Pass(2 * time.Second) // The feature level rises.
				loaded := 0
				loaders := c.newClients(nil, 10*time.Millisecond)
				loaders.start(loaders.dice(0), func(context.Context) {
					keys := make([]string, 8)
					for i := range keys {
						keys[i] = fmt.Sprint("key", loaded)
						loaded++
					}
					if err := loadMissing(c, "n1", keys...); err != nil {
						t.Error(err)
					}
				})
				disturb(c, loaders.dice(1))
				loaders.stop()
				c.Converge()
				if stored, err := c.List("n2"); loaded == 0 || len(stored) != loaded {
					t.Errorf("%d of %d records are stored: %v", len(stored), loaded, err)
				}
			})
		})
	}
}

// Only one replica of the quorum has the key, so a conditional write would give it a new version.
func TestCreatingLoadKeepsTheVersionOfAnExistingKey(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		key, substitute, third := withTwoCoordinators(c)
		write := setTo(key, "existing")
		written := c.Do(t.Context(), substitute, &write)
		must(t, written.Err)
		must(t, loadMissing(c, "n2", key))
		read := readOf(key)
		if got := c.Do(t.Context(), third, &read); got.Entry.Version != written.Entry.Version {
			t.Errorf("the version is %v (%v), want %v", got.Entry.Version, got.Err, written.Entry.Version)
		}
	})
}
