package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/internal/base/glob"
)

// awaitReply repeats a command until its reply matches a glob pattern. On a loaded machine, a node
// can be left out of an answer for being silent.
func awaitReply(t *testing.T, c *redis.Conn, want string, args ...any) {
	t.Helper()
	eventually(t, func() error {
		got, err := c.Do(t.Context(), args...).Result()
		if err != nil {
			got = err
		}
		if !glob.Match([]byte(strings.ReplaceAll(want, "[", `\[`)), fmt.Append(nil, got)) {
			return fmt.Errorf("%.200q: got %v, want %s", args, got, want)
		}
		return nil
	})
}

func TestClientsAndSubscriptionsOfAllNodes(t *testing.T) {
	t.Parallel()
	nodes := runThree(t, Config{}, partitionable)
	var readers []func(string) string
	for i, n := range nodes {
		read := dialLines(t, n.RedisAddr(), fmt.Sprintf("CLIENT SETNAME w%d;SUBSCRIBE all only%d;PSUBSCRIBE a* p%d*;SSUBSCRIBE all;PING", i, i, i))
		read("pong")
		readers = append(readers, read)
	}
	c, _ := redisSession(t, nodes[0].Server)
	awaitReply(t, c, "[all 3 only2 1 none 0]", "pubsub", "numsub", "all", "only2", "none")
	awaitReply(t, c, "[all only0 only1 only2]", "pubsub", "channels")
	awaitReply(t, c, "[only1]", "pubsub", "channels", "*1")
	awaitReply(t, c, "4", "pubsub", "numpat")
	awaitReply(t, c, "[all]", "pubsub", "shardchannels")
	awaitReply(t, c, "[all 3 only1 0]", "pubsub", "shardnumsub", "all", "only1")

	ids := map[string]string{} // by name
	eventually(t, func() error {
		list, _ := c.Do(t.Context(), "client", "list", "type", "pubsub").Text()
		for line := range strings.Lines(list) {
			fields := strings.Fields(line)
			ids[strings.TrimPrefix(fields[3], "name=")] = strings.TrimPrefix(fields[0], "id=")
		}
		if len(ids) != 3 {
			return fmt.Errorf("got %s", list)
		}
		return nil
	})
	if ids["w0"] == ids["w1"] || ids["w1"] == ids["w2"] || ids["w0"] == ids["w2"] {
		t.Errorf("IDs are not unique: %v", ids)
	}
	awaitReply(t, c, "id="+ids["w1"]+" * name=w1 * resp=2\n", "client", "list", "id", ids["w1"])
	waiter, _ := redisSession(t, nodes[1].Server)
	eventually(t, func() error {
		reply := c.Do(t.Context(), "client", "kill", "id", ids["w1"])
		if list, err := waiter.Do(t.Context(), "client", "list", "id", ids["w1"]).Text(); list != "" || err != nil {
			return fmt.Errorf("after %v, its own node lists %q, %w", reply, list, err)
		}
		return nil
	})
	readers[1]("")

	id, popped := waiter.ClientID(t.Context()).Val(), make(chan error, 1)
	if id <= 0 || id >= 1<<53 {
		t.Errorf("the ID %d is not exact as a double", id)
	}
	go func() { popped <- waiter.BLPop(t.Context(), 0, "q").Err() }()
	eventually(t, func() error {
		if reply := c.ClientUnblockWithError(t.Context(), id); len(popped) == 0 {
			return fmt.Errorf("still blocked after %v", reply)
		}
		return nil
	})
	if err := <-popped; !redis.HasErrorPrefix(err, "UNBLOCKED") {
		t.Errorf("BLPOP returned %v", err)
	}

	nodes[2].cut.Store(true)
	awaitReply(t, c, "[all 1]", "pubsub", "numsub", "all")
}

func TestInfoCountsExpiredKeys(t *testing.T) {
	t.Parallel()
	c, do := redisSession(t, run(t, Config{Listen: Listen{Redis: "127.0.0.1:0"}}))
	do("INFO stats", "*expired_keys:0*")
	do("SET k v PX 1", "OK")
	awaitReply(t, c, "*expired_keys:1*", "info", "stats")
}
