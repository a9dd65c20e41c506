package main

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

func busyCluster() *client.Top {
	worker := client.Caller{Node: "n2", Client: "10.0.0.7:4711", ClientName: "worker"}
	return &client.Top{
		Time: time.Date(2033, 5, 18, 3, 33, 20, 0, time.UTC),
		Findings: []client.Finding{
			{Kind: "executor", Text: "The executor n1 is saturated."},
			{Kind: "hot_key", Text: `The key "counter" gets 80% of all operations.`},
		},
		Nodes: []client.NodeLoad{
			{Name: "n1", OpsPerSecond: 12345.6, CPU: 1.5, MemoryBytes: 120 << 20, MemoryWaiters: 2, StoreWriteMillis: 1.24, Clients: 7, Executor: true, ExecutorBusy: 0.93, Scanned: 1},
			{Name: "n2", OpsPerSecond: 3, CPU: 0.02, MemoryBytes: 64 << 20, StoreWriteMillis: 250, Clients: 4, Blocked: 1, Scanned: 0.406},
			{Name: "n3", Missing: true},
		},
		HotKeys: []client.HotKey{
			{KeyName: client.KeyName{Key: "counter"}, OpsPerSecond: 9876, Share: 0.8},
			{KeyName: client.KeyName{DB: 3, KeyB64: []byte("a\xff")}, OpsPerSecond: 120, Share: 0.01},
		},
		LargeKeys: []client.LargeKey{
			{KeyName: client.KeyName{Key: "users"}, Type: "hash", Bytes: 300 << 20, Elements: 1_500_000},
			{KeyName: client.KeyName{Key: "写真"}, Type: "string", Bytes: 1 << 20},
		},
		SlowCommands: []client.SlowCommand{
			{Command: "EVALSHA", Script: "0a1b2c", Caller: worker, Calls: 3, InFlight: 1, MaxMillis: 2840, Phases: client.Phases{Running: 98, Replicas: 2}},
			{Command: "LPUSH", KeyName: client.KeyName{Key: "jobs"}, Caller: client.Caller{Node: "n1"}, Calls: 1, MaxMillis: 45, Phases: client.Phases{Memory: 10, Executor: 60, Replicas: 30}},
		},
		Blocked: []client.BlockedClient{{Command: "BLPOP", KeyName: client.KeyName{Key: "jobs"}, Caller: worker, Seconds: 75.2}},
	}
}

// topNode serves one document at a path and query, and reports any other route as unknown.
func topNode(t *testing.T, uri string, doc any) string {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.RequestURI {
		case uri:
			json.NewEncoder(w).Encode(doc)
		case "/v1/cluster":
			io.WriteString(w, `{"state":"ok"}`)
		default:
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusNotFound)
			io.WriteString(w, `{"status":404,"code":"no_route","detail":"no such route"}`)
		}
	}))
	t.Cleanup(srv.Close)
	return srv.URL
}

// withoutColors removes the colours that tests get if their own output is a terminal.
func withoutColors(text string) string {
	return regexp.MustCompile("\x1b\\[[0-9;]*m").ReplaceAllString(text, "")
}

func runTop(t *testing.T, wantCode int, addr string, args ...string) (stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	if code := run(t.Context(), append([]string{"top", "--addr", addr}, args...), nil, &out, &errs); code != wantCode {
		t.Fatalf("top %q exited with %d, want %d: %s", args, code, wantCode, &errs)
	}
	return withoutColors(out.String()), errs.String()
}

func TestTopPrintsOneSampleToAPipe(t *testing.T) {
	t.Parallel()
	for want, top := range map[string]*client.Top{
		`1. The executor n1 is saturated.
2. The key "counter" gets 80% of all operations.

NODE  OPS/S    CPU   MEMORY   MEM WAIT  WRITE   CLIENTS  BLOCKED  EXECUTOR
n1    12,346   150%  120 MiB  2         1.2 ms  7        0        93% busy
n2    3        2%    64 MiB   0         250 ms  4        1        -
n3    no data  -     -        -         -       -        -        -

HOT KEY      OPS/S  SHARE
"counter"    9,876  80%
db3 "a\xff"  120    1%

LARGE KEY (40% scanned)  TYPE    SIZE     ELEMENTS
"users"                  hash    300 MiB  1,500,000
"写真"                   string  1.0 MiB  -

SLOW COMMAND    KEY     CALLS         MAX    TIME SPENT                                            CLIENT
EVALSHA 0a1b2c  -       3 (1 active)  2.8 s  98% running                                           worker 10.0.0.7:4711 on n2
LPUSH           "jobs"  1             45 ms  60% executor wait, 30% replica wait, 10% memory wait  a client on n1

BLOCKED CLIENT              COMMAND  KEY     WAITING
worker 10.0.0.7:4711 on n2  BLPOP    "jobs"  1m15s
`: busyCluster(),
		`No cause of slowness found.

NODE  OPS/S  CPU  MEMORY  MEM WAIT  WRITE   CLIENTS  BLOCKED  EXECUTOR
n1    0      0%   0 B     0         0.0 ms  0        0        -

No hot keys.

No large keys.

No slow commands.

No blocked clients.
`: {Nodes: []client.NodeLoad{{Name: "n1", Scanned: 1}}},
	} {
		if got, _ := runTop(t, exitDone, topNode(t, "/v1/top", top)); got != want {
			t.Errorf("got\n%swant\n%s", got, want)
		}
	}
}

func TestTopPrintsJSON(t *testing.T) {
	t.Parallel()
	text, _ := runTop(t, exitDone, topNode(t, "/v1/top?limit=100", busyCluster()), "-o", "json", "-n", "100")
	var got client.Top
	if err := json.Unmarshal([]byte(text), &got); err != nil || !reflect.DeepEqual(&got, busyCluster()) {
		t.Errorf("%v: %s", err, text)
	}
}

func TestTopPrintsTheSlowLog(t *testing.T) {
	t.Parallel()
	addr := topNode(t, "/v1/slowlog?limit=1000", client.SlowLog{Missing: []string{"n3"}, Entries: []client.SlowEntry{
		{
			Time: time.Date(2033, 5, 18, 3, 33, 20, 0, time.Local), Args: []string{"LPUSH", "jobs", `a "b"`, "", "\x1b\n" + `\xff`}, DB: 2,
			Caller: client.Caller{Node: "n2", Client: "h:1"}, Millis: 2800, Phases: client.Phases{Executor: 2790, Running: 10},
		},
		{Time: time.Date(2033, 5, 18, 3, 33, 19, 0, time.Local), Args: []string{"PUT /v1/kv/", "k"}, Caller: client.Caller{Node: "n1", Client: "h:2"}, Millis: 12},
	}})
	got, warning := runTop(t, exitFailed, addr, "--slowlog", "--limit", "1000")
	want := `TIME             TOOK   TIME SPENT          CLIENT     DB  COMMAND
May 18 03:33:20  2.8 s  100% executor wait  h:1 on n2  2   LPUSH jobs "a \"b\"" "" \u001b\n\xff
May 18 03:33:19  12 ms  -                   h:2 on n1  0   PUT /v1/kv/ k
`
	if got != want || !strings.Contains(warning, "lacks the entries of n3") {
		t.Errorf("got\n%s%swant\n%s", got, warning, want)
	}
	if got, _ := runTop(t, exitFailed, addr, "--slowlog", "-n", "1000", "-o", "json"); !strings.Contains(got, `"executor_ms": 2790`) {
		t.Errorf("as JSON: %s", got)
	}
}

func TestTopExplainsErrors(t *testing.T) {
	t.Parallel()
	addr := topNode(t, "", nil)
	for _, c := range []struct {
		args, want string
		code       int
	}{
		{"-n 0", "--limit must be between 1 and 100\n", exitUsage},
		{"-n -1", "--limit must be between 1 and 100\n", exitUsage},
		{"-n 101", "--limit must be between 1 and 100\n", exitUsage},
		{"--slowlog -n 1001", "--limit must be between 1 and 1000\n", exitUsage},
		{"--interval 0", "--interval must be at least 100ms", exitUsage},
		{"", "no such route", exitFailed},
		{"--slowlog", "no such route", exitFailed},
	} {
		if out, got := runTop(t, c.code, addr, strings.Fields(c.args)...); out != "" || !strings.Contains(got, c.want) {
			t.Errorf("top %s printed %q and %q, want %q", c.args, out, got, c.want)
		}
	}
}
