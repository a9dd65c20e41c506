package redisapi

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

func TestInfoReportsStatistics(t *testing.T) {
	t.Parallel()
	c := dialRaw(t, "tcp", start(t, newFake(t), Config{MemoryUsage: func() (int64, int64) { return 1536, 1 << 30 }}))
	c.pipeline(t, "SET a x;MGET a b c;INCR a;MULTI;SET a y;EXEC")
	got := c.do(t, "INFO", "all")
	for _, line := range []string{
		"total_connections_received:1", "total_commands_processed:6", "keyspace_hits:1", "keyspace_misses:2",
		"total_net_input_bytes:74", "total_net_output_bytes:95", "blocked_clients:0",
		"used_memory:1536", "used_memory_human:1.50K", "maxmemory:1073741824",
		"cmdstat_set:calls=2,.*,failed_calls=0", "cmdstat_incr:calls=1,.*,failed_calls=1", "errorstat_ERR:count=1",
	} {
		if !regexp.MustCompile("\n" + line + "\r").MatchString(got) {
			t.Errorf("no line %s in\n%s", line, got)
		}
	}
}

func TestConfigResetStatClearsTheCounters(t *testing.T) {
	t.Parallel()
	c := dialRaw(t, "tcp", start(t, newFake(t), Config{}))
	c.pipeline(t, "SET a x;GET a;INCR a;CONFIG RESETSTAT;SET a y")
	got := c.do(t, "INFO", "all")
	if !regexp.MustCompile(`(?s)keyspace_hits:0\r.*total_error_replies:0\r.*cmdstat_set:calls=1,`).MatchString(got) || regexp.MustCompile("cmdstat_incr|errorstat_").MatchString(got) {
		t.Errorf("INFO should only count the last SET:\n%s", got)
	}
}

func TestErrorsOfScriptsAddOnlyALimitedNumberOfCodes(t *testing.T) {
	t.Parallel()
	c := dialRaw(t, "tcp", start(t, newFake(t), Config{}))
	words := []string{"user:1", "caf\xe9", "LOCKED"}
	for i := range 300 {
		words = append(words, fmt.Sprint("JOB", i))
	}
	for _, word := range append(words, "LOCKED", "OOM") {
		if got := c.do(t, "EVAL", "return redis.error_reply(ARGV[1])", "0", word+" failed"); !strings.Contains(got, " failed") {
			t.Fatalf("the reply for %q is %q", word, got)
		}
	}
	got := c.do(t, "INFO", "errorstats")
	for _, line := range []string{"errorstat_LOCKED:count=2", "errorstat_OOM:count=1", "errorstat_ERR:count=175"} {
		if !strings.Contains(got, line+"\r") {
			t.Errorf("no line %s in\n%s", line, got)
		}
	}
}
