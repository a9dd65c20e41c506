package redisapi

import (
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// expectReplies sends commands, and matches each whole reply against a pattern in which ~ stands for CRLF.
func expectReplies(t *testing.T, c *raw, steps ...[2]string) {
	t.Helper()
	for _, step := range steps {
		got := strings.ReplaceAll(c.do(t, strings.Split(step[0], " ")...), "\r\n", "~")
		if !regexp.MustCompile("^(?s)" + step[1] + "$").MatchString(got) {
			t.Errorf("%s: got %q, want %s", step[0], got, step[1])
		}
	}
}

func TestProbesOfDashboardsAreAnswered(t *testing.T) {
	t.Parallel()
	var used atomic.Int64
	used.Store(3 << 20)
	c := dialRaw(t, "tcp", start(t, newFake(t), Config{MemoryUsage: func() (int64, int64) { return used.Load(), 0 }}))
	expectReplies(t, c, [][2]string{
		{"ACL WHOAMI", `\$7~default~`},
		{"MODULE LIST", `\*0~`},
		{"COMMAND GETKEYS SORT a STORE b", `\*2~\$1~a~\$1~b~`},
		{"COMMAND GETKEYS GEORADIUS a 0 0 1 m STOREDIST b", `\*2~\$1~a~\$1~b~`},
		{"INFO", `.*~run_id:[0-9a-f]{40}~.*~used_memory_peak:3145728~.*~# Modules~.*`},
	}...)
	used.Store(1 << 20)
	expectReplies(t, c, [][2]string{
		{"INFO memory", `.*~used_memory:1048576~.*~used_memory_peak_human:3.00M~.*`},
		{"CONFIG RESETSTAT", `\+OK~`},
		{"INFO memory", `.*~used_memory_peak:1048576~.*`},
	}...)
	if runtime.GOOS == "linux" {
		expectReplies(t, c, [2]string{"INFO", `.*~used_memory_rss:\d{7,}~.*~used_cpu_sys:\d+\.\d{6}~used_cpu_user:[\d.]*[1-9]\d*~.*`})
	}
}

func TestLatencyCommandsReportAndResetSlowCommands(t *testing.T) {
	t.Parallel()
	c := dialRaw(t, "tcp", start(t, newFake(t), Config{}))
	const slow = "EVAL local\tt=os.clock()\trepeat\tuntil\tos.clock()-t>0.003 0"
	expectReplies(t, c, [][2]string{
		{slow, `\$-1~`},
		{"LATENCY LATEST", `\*0~`},
		{"LATENCY DOCTOR", `.*is off.*`},
		{"CONFIG SET latency-monitor-threshold 2", `\+OK~`},
		{slow, `\$-1~`},
		{"CONFIG SET latency-monitor-threshold 0", `\+OK~`},
		{"LATENCY LATEST", `\*1~\*4~\$7~command~:\d{10}~:[1-9]\d*~:[1-9]\d*~`},
		{"LATENCY HISTORY command", `\*\d+~(\*2~:\d{10}~:[1-9]\d*~)+`},
		{"LATENCY HISTORY fork", `\*0~`},
		{"LATENCY RESET fork", `:0~`},
		{"LATENCY RESET", `:1~`},
		{"LATENCY LATEST", `\*0~`},
		{"LATENCY HISTOGRAM EVAL none", `\*2~\$4~eval~\*4~\$5~calls~:2~\$14~histogram_usec~\*[24]~(:\d{4,}~:1~)?:\d{4,}~:2~`},
		{"LATENCY HISTOGRAM config", `\*2~\$10~config\|set~.*`},
		{"CONFIG RESETSTAT", `\+OK~`},
		{"LATENCY HISTOGRAM eval", `\*0~`},
	}...)
}

func TestLatencyMonitorKeepsTheWorstOfRecentSeconds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var m latencyMonitor
		m.threshold.Store(10)
		m.observe(time.Second)
		var want []latencySample
		for range latencySamples {
			time.Sleep(time.Second) // of the bubble's clock
			for _, millis := range []time.Duration{10, 30, 20} {
				m.observe(millis * time.Millisecond)
			}
			want = append(want, latencySample{time.Now().Unix(), 30})
			time.Sleep(time.Second)
			m.observe(9 * time.Millisecond)
		}
		if got, worst := m.history(); !slices.Equal(got, want) || worst != 1000 {
			t.Errorf("history = %v, %d; want %v, 1000", got, worst, want)
		}
	})
}

func TestFunctionsAndDistantBitsAreAsInRedis(t *testing.T) {
	t.Parallel()
	theirs := dialRaw(t, "tcp", redisServer(t))
	ours := dialRaw(t, "tcp", start(t, newFake(t), Config{}))
	for _, line := range []string{
		"FUNCTION LIST", "FUNCTION LIST withcode LIBRARYNAME a*", "FUNCTION LIST LIBRARYNAME", "FUNCTION LIST what",
		"FUNCTION FLUSH", "FUNCTION FLUSH async", "FUNCTION FLUSH what",
		"GETBIT k 2147483648", "SET k v", "GETBIT k 4294967295", "GETBIT k 4294967296",
		"BITFIELD k GET u8 4294967295 SET u8 8 1", "BITFIELD_RO k GET i64 #67108863", "BITFIELD_RO k GET i64 #67108864", "GET k",
	} {
		args := strings.Fields(line)
		if want, got := theirs.do(t, args...), ours.do(t, args...); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
	expectReplies(t, ours, [][2]string{
		{"SETBIT k 536870912 1", `-ERR bit offset.*`},
		{"BITFIELD k INCRBY u8 536870905 1", `-ERR bit offset.*`},
	}...)
}

func TestRepliesHaveTheFieldsThatClientsRequire(t *testing.T) {
	t.Parallel()
	addr := start(t, newFake(t), Config{})
	c := dialRaw(t, "tcp", addr)
	for field := range strings.FieldsSeq("fd multi qbuf qbuf-free argv-mem multi-mem rbs rbp obl oll omem tot-mem redir") {
		expectReplies(t, c, [2]string{"CLIENT INFO", `.* ` + field + `=-?\d+ .*`})
	}
	for field := range strings.FieldsSeq("rdb_last_save_time rdb_changes_since_last_save rdb_bgsave_in_progress aof_enabled total_system_memory") {
		expectReplies(t, c, [2]string{"INFO", `.*~` + field + `:\d+~.*`})
	}
	expectReplies(t, c, [][2]string{
		{"HELLO 2", `.*~version~\$5~7\.4\.0~.*`},
		{"EVAL return(redis.REDIS_VERSION) 0", `\$5~` + protocolVersion + `~`},
		{"CLIENT TRACKING ON", `\+OK~`},
		{"MULTI", `\+OK~`},
		{"GET k", `\+QUEUED~`},
	}...)
	expectReplies(t, dialRaw(t, "tcp", addr), [2]string{"CLIENT LIST", `.* multi=1 .* redir=0 .* multi=-1 .* redir=-1 .*`})
}
