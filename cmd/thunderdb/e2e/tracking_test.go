package e2e

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/rueidis"
)

// With its default options, rueidis turns tracking on and caches on request.
func TestClientSideCachingSurvivesAKill(t *testing.T) {
	t.Parallel()
	nodes := newNodes(t, 3)
	for _, n := range nodes {
		n.args = append(n.args, "--redis", n.ip+":6379")
		if n != nodes[0] {
			n.args = append(n.args, "--join", nodes[0].ip+":7946")
		}
		n.start()
	}
	awaitMembers(t, nodes, 3)
	connect := func(n *node) rueidis.Client {
		c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{n.ip + ":6379"}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return c
	}
	reader, writer := connect(nodes[0]), connect(nodes[1])
	const keys = 50
	for round := range 4 {
		if round == 2 {
			nodes[2].kill()
		}
		value := fmt.Sprint("v", round)
		for i := range keys {
			set := writer.B().Set().Key(fmt.Sprint("user:", i)).Value(value).Build().Pin()
			await(t, time.Minute, func() error { return writer.Do(t.Context(), set).Error() })
		}
		// Only an invalidation can replace a value that is cached for an hour.
		await(t, time.Minute, func() (err error) {
			for i := range keys {
				reply := reader.DoCache(t.Context(), reader.B().Get().Key(fmt.Sprint("user:", i)).Cache(), time.Hour)
				if got, failure := reply.ToString(); got != value || !reply.IsCacheHit() {
					err = fmt.Errorf("round %d, key %d: got %q, from the cache: %t, error: %w", round, i, got, reply.IsCacheHit(), failure)
				}
			}
			return err
		})
	}
}
