package main

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/demo/chaos"
)

// liar is a node that acknowledges all writes, and forgets some.
type liar struct {
	forgets int        // each write whose number this divides; 0 is none
	mu      sync.Mutex // guards what follows
	values  map[string]string
	writes  int
	after   map[int]func() // what to do after so many writes
}

func (l *liar) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w.Header().Set("ThunderDB-Node", "liar")
	key, _ := strings.CutPrefix(r.URL.Path, "/v1/kv/")
	switch r.Method + " " + r.URL.Path {
	case "GET /v1/cluster":
		_ = json.NewEncoder(w).Encode(client.Cluster{State: client.StateOK, Settled: true})
	case "POST /v1/batch":
		var ops []client.BatchOp
		_ = json.NewDecoder(r.Body).Decode(&ops)
		results := make([]client.BatchResult, len(ops))
		for i, op := range ops {
			results[i] = client.BatchResult{Op: op.Op, Key: op.Key, Status: http.StatusNotFound}
			if value, ok := l.values[*op.Key]; ok && op.Op == "get" {
				results[i].Status, results[i].Value = http.StatusOK, &value
			}
			if op.Op == "delete" {
				delete(l.values, *op.Key)
			}
		}
		_ = json.NewEncoder(w).Encode(results)
	case "GET " + r.URL.Path:
		value, ok := l.values[key]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
		}
		_, _ = w.Write([]byte(value))
	case "DELETE " + r.URL.Path:
		delete(l.values, key)
		w.WriteHeader(http.StatusNoContent)
	default:
		var value [20]byte
		n, _ := r.Body.Read(value[:])
		l.writes++
		if l.forgets == 0 || l.writes%l.forgets != 0 {
			l.values[key] = string(value[:n])
		}
		if do := l.after[l.writes]; do != nil {
			do()
		}
		w.WriteHeader(http.StatusCreated)
	}
}

// A cluster that loses writes fails, by an exit code of its own. Keys are removed.
func TestChaosFindsLostWrites(t *testing.T) {
	t.Parallel()
	l := &liar{forgets: 5, values: map[string]string{}}
	node := httptest.NewServer(l)
	defer node.Close()
	var stdout, stderr strings.Builder
	args := []string{"chaos", "--addr", node.URL, "--duration", "300ms", "--keys", "100", "--rate", "10000"}
	if code := run(t.Context(), args, nil, &stdout, &stderr); code != exitUsage || l.writes > 0 {
		t.Errorf("without a word that it is for tests: exit code %d, and %d writes", code, l.writes)
	}
	code := run(t.Context(), append(args, "--yes-this-is-a-test-cluster"), nil, &stdout, &stderr)
	if code != exitLost || !regexp.MustCompile("is missing|but the older|reappeared").MatchString(stdout.String()) {
		t.Errorf("exit code %d after %d writes, want %d:\n%s%s", code, l.writes, exitLost, stdout.String(), stderr.String())
	}
	if len(l.values) > 0 {
		t.Errorf("%d keys are left", len(l.values))
	}
}

// wrote returns a workload that has written to l, which forgets nothing, and has ended.
func wrote(t *testing.T, l *liar, node http.Handler) *chaos.Workload {
	t.Helper()
	s := httptest.NewServer(node)
	t.Cleanup(s.Close)
	load, err := chaos.New(chaos.Config{Addrs: []string{s.URL}, Keys: 2000, Writers: 4, Rate: 1_000_000})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(load.Close)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	l.values, l.after = map[string]string{}, map[int]func(){3000: stop}
	if err := load.Run(ctx); err != nil {
		t.Fatal(err)
	}
	return load
}

// All keys are read in the end, so each loss is found, also after the last write.
func TestChaosReadsAllKeys(t *testing.T) {
	t.Parallel()
	var l liar
	load := wrote(t, &l, &l)
	want := len(l.values)
	clear(l.values)
	if v := chaos.Judge(t.Context(), load, 0, nil); v.Lost != int64(want) || !errors.Is(exitBy(v), exitCode(exitLost)) {
		t.Errorf("%d of %d lost values are found, and the command ends with %v", v.Lost, want, exitBy(v))
	}
}

// Where keys cannot be read, nobody says that nothing is lost.
func TestChaosCannotReadAllKeys(t *testing.T) {
	t.Parallel()
	var l liar
	ctx, interrupt := context.WithCancel(t.Context())
	load := wrote(t, &l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/batch" {
			interrupt()
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		l.ServeHTTP(w, r)
	}))
	v := chaos.Judge(ctx, load, 0, nil)
	var said strings.Builder
	if err := v.Print(&said); err != nil || !errors.Is(exitBy(v), exitCode(exitFailed)) || !strings.HasPrefix(said.String(), "Lost: at least 0 of ") {
		t.Errorf("the command ends with %v, and says %s", exitBy(v), said.String())
	}
}
