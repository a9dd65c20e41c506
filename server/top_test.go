package server

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/client"
)

func TestTopCoversEveryRouteOfAllNodes(t *testing.T) {
	t.Parallel()
	nodes := runThree(t, Config{})
	viewer, web := httpClient(t, nodes[1].HTTPAddr()), nodes[2].Server
	conn, do := redisSession(t, nodes[0].Server)
	do("CLIENT SETNAME worker", "OK")
	dialLines(t, web.RedisAddr(), "CLIENT SETNAME sleeper;SELECT 2;BLPOP idle 0")

	const script = "local n = 0 for i = 1, ARGV[1] do n = n + 1 end return redis.call('SET', KEYS[1], n)"
	sha := redis.NewScript(script).Hash()
	steps := 10_000              // grows until the script is slow on this machine
	eventually(t, func() error { // the summaries expire, so each try repeats the requests
		pipeline := conn.Pipeline()
		for range 20 {
			pipeline.Incr(t.Context(), "folded")
		}
		pipeline.MSetNX(t.Context(), "command1", "1", "command2", "1")
		pipeline.Eval(t.Context(), script, []string{"script1", "script2"}, steps)
		if _, err := pipeline.Exec(t.Context()); err != nil {
			return err
		}
		wantHTTP(t, web, "GET", "/v1/kv/plain", "", 404, "")
		wantHTTP(t, web, "POST", "/v1/txn", `{"then":[{"op":"get","key":"txn"}]}`, 200, "")
		if err := conn.Eval(t.Context(), script, []string{"local"}, 1).Err(); err != nil {
			return err
		}
		top, err := viewer.Top(t.Context(), 100)
		if err != nil {
			return err
		}
		slow := slices.ContainsFunc(top.SlowCommands, func(c client.SlowCommand) bool {
			return c.Script == sha && c.Node == "n0" && c.ClientName == "worker" && c.Phases.Running > 0
		})
		if !slow {
			steps = min(2*steps, 2_000_000)
		}
		var hot []string
		for _, k := range top.HotKeys {
			hot = append(hot, k.Key)
		}
		switch doc, _ := json.Marshal(top); {
		case len(hot) == 0 || hot[0] != "folded",
			slices.ContainsFunc(strings.Fields("command1 command2 script1 script2 plain txn local"), func(key string) bool { return !slices.Contains(hot, key) }),
			len(top.Blocked) != 1 || top.Blocked[0].Key != "idle" || top.Blocked[0].DB != 2 || top.Blocked[0].ClientName != "sleeper",
			!slices.ContainsFunc(top.Nodes, func(n client.NodeLoad) bool { return n.Executor }),
			!slow:
			return fmt.Errorf("got %s", doc)
		}
		return nil
	})

	_, configure := redisSession(t, web)
	configure("CONFIG SET slowlog-log-slower-than 0", "OK")
	wantHTTP(t, web, "PUT", "/v1/kv/logged", "v", 201, "")
	wantHTTP(t, web, "POST", "/v1/command", `["GET","logged"]`, 200, "")
	eventually(t, func() error {
		log, err := viewer.SlowLog(t.Context(), 0)
		if text := fmt.Sprint(log); err != nil || !strings.Contains(text, "[PUT /v1/kv/{key} logged]") || !strings.Contains(text, "[GET logged]") {
			return fmt.Errorf("got %s, %w", text, err)
		}
		return nil
	})
	wantHTTP(t, web, "GET", "/v1/top?limit=101", "", 400, "from 1 to 100")
}
