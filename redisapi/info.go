package redisapi

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// This file has TIME, WAIT and INFO, which report on the server rather than on keys.

func timeNow(c *conn, _ [][]byte) error {
	now := c.s.cfg.Now()
	c.out.Array(2)
	c.out.String(strconv.FormatInt(now.Unix(), 10))
	c.out.String(strconv.Itoa(now.Nanosecond() / 1000))
	return nil
}

// wait handles WAIT. It never blocks, because a write reaches a quorum before it is acknowledged. The reply is
// the quorum size minus one, since Redis does not count the master as a replica.
func wait(c *conn, args [][]byte) error {
	if _, err := command.ParseInt(args[1]); err != nil {
		return err
	}
	switch timeout, err := command.ParseInt(args[2]); {
	case err != nil:
		return resp.Error("ERR timeout is not an integer or out of range")
	case timeout < 0:
		return resp.Error("ERR timeout is negative")
	}
	others := 0
	if r := c.s.node.Ring(); r != nil {
		others = r.Copies() / 2
	}
	c.out.Int(int64(others))
	return nil
}

// section is a named section of the INFO reply.
type section struct {
	name  string
	lines func(c *conn) []string
}

func sections() []section {
	return []section{
		{"Server", func(c *conn) []string {
			up := int(time.Since(c.s.started).Seconds())
			return []string{
				"redis_version:" + protocolVersion, "server_name:thunderdb", "thunderdb_version:" + c.s.cfg.Software, "redis_mode:" + c.serverMode(),
				"os:" + runtime.GOOS, "arch_bits:" + strconv.Itoa(strconv.IntSize), fmt.Sprint("process_id:", os.Getpid()), fmt.Sprint("tcp_port:", c.s.ports[c.port].Load()),
				"run_id:" + processID(), fmt.Sprint("server_time_usec:", c.s.cfg.Now().UnixMicro()),
				fmt.Sprint("uptime_in_seconds:", up), fmt.Sprint("uptime_in_days:", up/86_400),
			}
		}},
		{"Clients", func(c *conn) []string {
			count := 0
			for range c.s.conns.All() {
				count++
			}
			waiting := c.s.service.Transactions.Stats()
			return []string{fmt.Sprint("connected_clients:", count), fmt.Sprint("maxclients:", c.s.cfg.Connections),
				fmt.Sprint("blocked_clients:", waiting.Blocked), fmt.Sprint("total_blocking_keys:", waiting.BlockedKeys),
				fmt.Sprint("tracking_clients:", c.s.tracker.Stats().Clients)}
		}},
		{"Memory", infoMemory},
		{"Persistence", infoPersistence},
		{"Stats", infoStats},
		{"Replication", infoReplication},
		{"CPU", infoCPU},
		{"Modules", func(*conn) []string { return nil }},
		{"Commandstats", infoCommandStats},
		{"Errorstats", infoErrorStats},
		{"Cluster", infoCluster},
		{"Transactions", infoTransactions},
		{"Sentinel", infoSentinel},
		{"Keyspace", func(c *conn) []string {
			if c.grant.CheckAllKeys() != nil {
				return nil
			}
			return infoKeyspace(c)
		}},
	}
}

// info handles INFO [section...].
func info(c *conn, args [][]byte) error {
	c.out.Verbatim(infoText(c, args[1:]))
	return nil
}

// infoText formats the named sections of INFO. It is also called for scripts, so the sections may use only the
// server, context and grant of c.
func infoText(c *conn, names [][]byte) string {
	var text strings.Builder
	for _, s := range sections() {
		inAll := s.name != "Sentinel" // Monitoring tools that see this section mistake the node for a Sentinel.
		byDefault := inAll && s.name != "Commandstats"
		isNamed := slices.ContainsFunc(names, func(arg []byte) bool {
			switch word := strings.ToLower(string(arg)); word {
			case "default":
				return byDefault
			case "all", "everything":
				return inAll
			default:
				return word == strings.ToLower(s.name)
			}
		})
		wanted := isNamed || (len(names) == 0 && byDefault)
		if !wanted {
			continue
		}
		if text.Len() > 0 {
			text.WriteString("\r\n")
		}
		text.WriteString("# " + s.name + "\r\n")
		for _, line := range s.lines(c) {
			text.WriteString(line + "\r\n")
		}
	}
	return text.String()
}

// keysAbout estimates the number of keys in the cluster by dividing the sum of the members' counts by the
// replication factor. The estimate is too low if replicas are missing, and 0 if the status is unavailable.
func (c *conn) keysAbout() int64 {
	ctx, cancel := context.WithTimeout(c.ctx, c.s.service.Timeout)
	defer cancel()
	status, err := c.s.node.Status(ctx)
	r := c.s.node.Ring()
	if err != nil || r == nil {
		return 0
	}
	copies := int64(0)
	for _, m := range status.Members {
		copies += m.Keys
	}
	return copies / int64(max(1, r.Copies()))
}

// infoTransactions returns the name and state of journal 0's executor, followed by a line for each journal that
// has an executor.
func infoTransactions(c *conn) []string {
	first, all := c.s.service.Transactions.Locate(c.ctx)
	lines := []string{"executor:" + first.Node, "executor_state:" + string(first.State)}
	for _, e := range all {
		lines = append(lines, fmt.Sprintf("journal%d:executor=%s,state=%s", e.Journal, e.Node, e.State))
	}
	return lines
}

// infoPersistence reports the values of a Redis server that has nothing to save, because stores use
// neither snapshots nor an append-only file.
func infoPersistence(c *conn) []string {
	loading := "loading:0" // Some clients wait for this value before they send commands.
	if c.s.loading() != nil {
		loading = "loading:1"
	}
	return []string{
		loading, "async_loading:0", "rdb_changes_since_last_save:0", "rdb_bgsave_in_progress:0",
		fmt.Sprint("rdb_last_save_time:", c.s.started.Unix()), "rdb_last_bgsave_status:ok",
		"aof_enabled:0", "aof_rewrite_in_progress:0", "aof_last_bgrewrite_status:ok", "aof_last_write_status:ok",
	}
}
