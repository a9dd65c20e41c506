package nodetest

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	rediscmd "github.com/thunderdb/thunderdb/service/redis/command"
)

// runRedis runs a command on one key through a node, and returns its reply on one line.
func runRedis(ctx context.Context, c *Cluster, name, line string) (string, error) {
	args := bytes.Fields([]byte(line))
	op := rediscmd.Exec(args[1], [][][]byte{args})
	reply := c.Do(ctx, name, &op)
	if reply.Err != nil {
		return "", reply.Err
	}
	return strings.Join(strings.Fields(string(reply.Entry.Value))[1:], " "), nil
}

func TestCollectionsSurviveRepairAndRebalancing(t *testing.T) {
	t.Parallel()
	cases := []struct{ write, read, want string }{
		{"HSET h f v", "HGETALL h", "%1 $1 f $1 v"},
		{"RPUSH l a b", "LRANGE l 0 -1", "*2 $1 a $1 b"},
		{"SADD s a", "SMEMBERS s", "~1 $1 a"},
		{"ZADD z 1.5 a", "ZSCORE z a", ",1.5"},
	}
	scenario(t, Options{Functions: rediscmd.Functions()}, func(t *testing.T, c *Cluster) {
		for _, test := range cases {
			if _, err := runRedis(t.Context(), c, "n1", test.write); err != nil {
				t.Fatal(err)
			}
		}
		for _, name := range three { // afterwards every replica stems from a repair
			c.Converge()
			c.Kill(name)
			c.Lose(name)
			c.Restart(name)
			c.AwaitSettled()
		}
		c.Converge()
		for _, name := range three { // and then from a transfer
			c.Join("new-" + name)
			c.AwaitSettled()
			if err := c.Leave(t.Context(), name); err != nil {
				t.Fatal(err)
			}
			c.AwaitSettled()
		}
		for _, test := range cases {
			if got, err := runRedis(t.Context(), c, "new-n1", test.read); got != test.want {
				t.Errorf("%s: got %q, want %q: %v", test.read, got, test.want, err)
			}
		}
	})
}

// SPOP may run several times for one request, yet each member goes to exactly one client.
func TestRandomPopsSurviveTheCoordinator(t *testing.T) {
	t.Parallel()
	const clients, each = 6, 20
	scenario(t, Options{Functions: rediscmd.Functions()}, func(t *testing.T, c *Cluster) {
		for i := range clients * each {
			if _, err := runRedis(t.Context(), c, "n1", fmt.Sprint("SADD s ", i)); err != nil {
				t.Fatal(err)
			}
		}
		owner := c.Do(t.Context(), "n1", &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte("s")}}).Owner
		others := slices.DeleteFunc(slices.Clone(three), func(name string) bool { return name == owner })
		popped := make(chan string)
		for i := range clients {
			go func() {
				for range each {
					member, err := runRedis(t.Context(), c, others[i%2], "SPOP s")
					if err != nil {
						t.Error(err)
					}
					popped <- member
				}
			}()
		}
		seen := map[string]bool{}
		for i := range clients * each {
			seen[<-popped] = true
			if i == each {
				c.Kill(owner)
			}
		}
		if len(seen) != clients*each || seen["_"] {
			t.Errorf("%d distinct replies for %d members; ran empty: %t", len(seen), clients*each, seen["_"])
		}
	})
}
