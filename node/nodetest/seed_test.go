package nodetest

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// numberedSeed has the keys k0, k1 and so on, each twice. It calls before with each number.
func numberedSeed(t *testing.T, keys int, before func(i int)) node.Seed {
	return node.Seed{ID: "file", Check: counted(2 * keys), Report: func(f node.Failure) { t.Log(f.Err) }, Read: func(add func(node.Record) error) error {
		for i := range keys {
			before(i)
			key := fmt.Appendf(nil, "k%d", i)
			if err := errors.Join(add(node.Record{Key: key, Value: []byte("first")}), add(node.Record{Key: key, Value: []byte("file")})); err != nil {
				return err
			}
		}
		return nil
	}}
}

// counted returns the Check of a seed with a number of valid records.
func counted(records int) func() (int64, error) {
	return func() (int64, error) { return int64(records), nil }
}

func wantValue(t *testing.T, c *Cluster, key, want string) {
	t.Helper()
	if got, err := c.Get("n2", key, ""); got != want || err != nil && !errors.Is(err, kv.ErrNotFound) {
		t.Errorf("%s is %q, %v; want %q", key, got, err, want)
	}
}

func TestFirstLoadRestoresNoKeyWhoseTombstoneWasPurged(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		setAndDelete(t, c, "k0")
		c.Pass(2 * time.Minute)
		wantStored(t, c, "k0", false)
		result, err := c.Node("n1").LoadOnce(t.Context(), numberedSeed(t, 100, func(int) {}))
		if !errors.Is(err, datafile.ErrIncomplete) || result.Failed == 0 || result.Stored == 0 {
			t.Errorf("got %+v, %v", result, err)
		}
		wantValue(t, c, "k0", "")
	})
}

func TestFirstLoadPassesThePromiseFloorsOfRestartedReplicas(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		create := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("k0"), Value: []byte("client")}, If: &kv.Condition{NoneMatchAny: true}}
		must(t, c.Do(t.Context(), "n1", &create).Err)
		for _, name := range c.Live() {
			c.Kill(name)
			c.Restart(name)
		}
		c.AwaitSettled()
		if result, err := c.Node("n1").LoadOnce(t.Context(), numberedSeed(t, 2, func(int) {})); err != nil || result.Failed > 0 {
			t.Errorf("got %+v, %v", result, err)
		}
		wantValue(t, c, "k0", "client")
		wantValue(t, c, "k1", "file")
	})
}

func TestFirstLoadYieldsToClientsWhileNodesJoinAndRestart(t *testing.T) {
	t.Parallel()
	const keys = 300
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		want := map[string]string{}
		seed := numberedSeed(t, keys, func(i int) {
			time.Sleep(20 * time.Millisecond)
			key := fmt.Sprint("k", (i*7)%keys) // The load has passed some of these.
			switch {
			case i == 50:
				c.Start("n9")
			case i == 151:
				c.Kill("n3")
				c.Restart("n3")
			case i%10 == 3 && c.Put("n2", key, "client", "") == nil:
				want[key] = "client"
			case i%10 == 7 && c.Delete("n2", key, "") == nil:
				want[key] = ""
			case i%10 != 3 && i%10 != 7:
				want[key] = "file"
			}
		})
		result, err := c.Node("n1").LoadOnce(t.Context(), seed)
		c.AwaitSettled()
		if err != nil || result.Failed > 0 {
			result, err = c.Node("n1").LoadOnce(t.Context(), numberedSeed(t, keys, func(int) {}))
		}
		if err != nil || result.Failed > 0 {
			t.Errorf("got %+v, %v", result, err)
		}
		for key, value := range want {
			wantValue(t, c, key, value)
		}
	})
}
