package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// These scenarios inject no fault, so they share a cluster. The first one needs it empty.
func TestThreeProcesses(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3)
	t.Run("replication", func(t *testing.T) { keysAreReplicated(t, nodes) })
	t.Run("odd keys", func(t *testing.T) { oddKeys(t, nodes) })
	t.Run("import", func(t *testing.T) { importTextFile(t, nodes) })
}

// Keys put through alternating nodes are read back, byte for byte, through the
// two others, and each of three replicas comes to hold all.
func keysAreReplicated(t *testing.T, nodes []*node) {
	const keys, workers = replicatedKeys, 16
	var wg sync.WaitGroup
	var bad atomic.Int64
	for w := range workers {
		wg.Go(func() {
			for i := w; i < keys; i += workers {
				key, value := fmt.Sprintf("key-%d", i), fmt.Sprintf("value %d \x00\xff", i)
				put := send(http.MethodPut, nodes[i%3].key(key), value)
				one, two := send(http.MethodGet, nodes[(i+1)%3].key(key), ""), send(http.MethodGet, nodes[(i+2)%3].key(key), "")
				if (put.status != 201 || one.body != value || two.body != value) && bad.Add(1) < 5 {
					t.Errorf("key %q: put %+v, got %+v and %+v", key, put, one, two)
				}
			}
		})
	}
	wg.Wait()
	await(t, time.Minute, func() error {
		st, err := nodes[1].status()
		if err != nil {
			return err
		}
		for _, m := range st.Members {
			if m.Keys != keys {
				return fmt.Errorf("%s holds %d keys, want %d", m.Name, m.Keys, keys)
			}
		}
		return nil
	})
	balanced(t, nodes[0])
}

func oddKeys(t *testing.T, nodes []*node) {
	t.Helper()
	odd := []string{
		"/", "//", ".", "..", "../..", "a/../b", "a//b", "a/b", " ", "\x00", "\x00\xff", "\xc3\x28", "%", "%2F", "%25",
		"?", "#", "a?b=c", "+", "ключ", "\r\n", "a ", strings.Repeat("k", 1024), strings.Repeat("\xff", 1024),
	}
	for i, key := range odd {
		value := fmt.Sprintf("value of %q", key)
		if r := send(http.MethodPut, nodes[i%len(nodes)].key(key), value); r.status != 201 {
			t.Errorf("put %q: %+v", key, r)
			continue
		}
		if r := send(http.MethodGet, nodes[(i+1)%len(nodes)].key(key), ""); r.body != value {
			t.Errorf("get %q: %+v", key, r)
		}
		if r := send(http.MethodDelete, nodes[(i+2)%len(nodes)].key(key), ""); r.status != 204 {
			t.Errorf("delete %q: %+v", key, r)
		}
		if r := send(http.MethodGet, nodes[i%len(nodes)].key(key), ""); r.status != 404 || r.header.Get("ThunderDB-Deleted") != "true" {
			t.Errorf("get %q after its delete: %+v", key, r)
		}
	}
	if r := send(http.MethodPut, nodes[0].key(strings.Repeat("k", 1025)), ""); r.status != 400 {
		t.Errorf("a key of 1025 bytes: %+v", r)
	}
}

// What the original's own integration tests do: a file is loaded at the start,
// and then an existing key is read, a missing one is not found, and a key that
// was put is read back.
func TestTheOriginalsOwnTests(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "data.txt")
	var lines strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&lines, "key-%d value %d\n", i, i)
	}
	if err := os.WriteFile(file, []byte(lines.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	nodes := startCluster(t, 2, "--data", file)
	await(t, time.Minute, func() error {
		if r := send(http.MethodGet, nodes[1].url("/get/key-999"), ""); r.status != 200 {
			return fmt.Errorf("the last key of the file: %+v", r)
		}
		return nil
	})
	for _, n := range nodes {
		if r := send(http.MethodGet, n.url("/get/key-7"), ""); r.status != 200 || !sameJSON(r.body, `{"key-7":"value 7"}`) {
			t.Errorf("an existing key: %+v", r)
		}
		if r := send(http.MethodGet, n.url("/get/missing"), ""); r.status != 404 {
			t.Errorf("a missing key: %+v", r)
		}
		if r := send(http.MethodPost, n.url("/put"), `{"new-`+n.name+`": "value"}`); r.status != 200 || r.body != "" {
			t.Errorf("put: %+v", r)
		}
		if r := send(http.MethodGet, n.url("/get/new-"+n.name), ""); r.status != 200 || !sameJSON(r.body, `{"new-`+n.name+`":"value"}`) {
			t.Errorf("get after put: %+v", r)
		}
	}
}

func sameJSON(a, b string) bool {
	var x, y map[string]string
	return json.Unmarshal([]byte(a), &x) == nil && json.Unmarshal([]byte(b), &y) == nil && fmt.Sprint(x) == fmt.Sprint(y)
}

// kill -9 of one of three disturbs nobody; of two, the third answers 503, and not
// 504, to reads and writes that need a majority; all is well when they are back.
func TestKillAndReturn(t *testing.T) {
	t.Parallel()
	nodes := startDurable(t, 3)
	keys := []string{ownedBy(t, nodes[0], "n1"), ownedBy(t, nodes[0], "n2"), ownedBy(t, nodes[0], "n3")}
	for _, key := range keys {
		expect(t, 201, http.MethodPut, nodes[0].key(key), "v")
	}
	nodes[2].kill()
	for _, n := range nodes[:2] {
		for _, key := range keys {
			if r := expect(t, 200, http.MethodGet, n.key(key), ""); r.body != "v" {
				t.Errorf("with n3 down, %s through %s is %q", key, n.name, r.body)
			}
			expect(t, 204, http.MethodPut, n.key(key), "v")
		}
	}
	nodes[1].kill()
	for range 20 {
		for _, key := range keys {
			for _, method := range []string{http.MethodGet, http.MethodPut} {
				if r := expect(t, 503, method, nodes[0].key(key), "w"); !strings.Contains(r.body, `"retryable":true`) {
					t.Errorf("%s %s: %s", method, key, r.body)
				}
			}
			expect(t, 200, http.MethodGet, nodes[0].key(key)+"?r=1", "")
		}
	}
	nodes[1].start()
	nodes[2].start()
	awaitMembers(t, nodes, 3)
	for _, n := range nodes {
		for _, key := range keys {
			expect(t, 204, http.MethodPut, n.key(key), "x")
			if r := expect(t, 200, http.MethodGet, n.key(key), ""); r.body != "x" {
				t.Errorf("%s through %s is %q", key, n.name, r.body)
			}
		}
	}
}

// A founder that comes back, with an empty store, finds the cluster that it
// founded instead of founding another. Its seeds are those of all.
func TestFounderReturns(t *testing.T) {
	t.Parallel()
	nodes := newNodes(t, 3)
	seeds := nodes[0].ip + ":7946," + nodes[1].ip + ":7946," + nodes[2].ip + ":7946"
	nodes[0].args = append(nodes[0].args, "--bootstrap")
	for _, n := range nodes {
		n.args = append(n.args, "--join", seeds)
		n.start()
	}
	awaitMembers(t, nodes, 3)
	before, err := nodes[1].status()
	if err != nil {
		t.Fatal(err)
	}
	nodes[0].kill()
	nodes[0].start()
	awaitMembers(t, nodes, 3)
	for _, n := range nodes {
		if after, err := n.status(); err != nil || after.Name != before.Name {
			t.Errorf("%s is in %+v, %v; want cluster %s", n.name, after, err, before.Name)
		}
	}
}

// A fourth node joins three that hold keys and are read and written: no key is
// unreadable at any moment, and no acknowledged write is lost.
func TestJoinUnderLoad(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3)
	const keys = 2000
	for i := range keys {
		if r := send(http.MethodPut, nodes[i%3].key(strconv.Itoa(i)), "0"); r.status != 201 {
			t.Fatalf("put: %+v", r)
		}
	}
	var bad atomic.Int64
	var wg sync.WaitGroup
	stop := make(chan struct{})
	var last [keys]atomic.Int64
	for w, n := range nodes {
		wg.Go(func() {
			for i := w; ; i = (i + 3) % (keys - keys%3) {
				select {
				case <-stop:
					return
				default:
				}
				key, next := strconv.Itoa(i), last[i].Load()+1
				r := send(http.MethodGet, n.key(key), "")
				if got, err := strconv.ParseInt(r.body, 10, 64); (err != nil || got != next-1) && bad.Add(1) < 5 {
					t.Errorf("key %s: want %d, got %+v", key, next-1, r)
				}
				if r := send(http.MethodPut, n.key(key), strconv.FormatInt(next, 10)); r.status == 204 {
					last[i].Store(next)
				} else if bad.Add(1) < 5 {
					t.Errorf("put %s: %+v", key, r)
					return
				}
			}
		})
	}
	fourth := newNode(t, "n4", strings.TrimSuffix(nodes[0].ip, ".1")+".4")
	fourth.args = append(fourth.args, "--join", nodes[1].ip+":7946")
	fourth.start()
	all := append(nodes, fourth)
	awaitMembers(t, all, 4)
	close(stop)
	wg.Wait()
	for i := range keys {
		want := strconv.FormatInt(last[i].Load(), 10)
		if r := send(http.MethodGet, all[i%4].key(strconv.Itoa(i)), ""); r.body != want {
			t.Fatalf("key %d: want %s, got %+v", i, want, r)
		}
	}
	if r := send(http.MethodPut, fourth.key(ownedBy(t, nodes[0], "n4")), "v"); r.status != 201 {
		t.Errorf("put to the joiner: %+v", r)
	}
}

// A file of many lines goes in through the command line; bad lines are named
// and the rest is stored, all of it.
func importTextFile(t *testing.T, nodes []*node) {
	before, _, _ := nodes[2].try("keys")
	const records = 100_000
	file := filepath.Join(t.TempDir(), "data.txt")
	var lines strings.Builder
	for i := range records {
		fmt.Fprintf(&lines, "%08d-key %d value\n", i, i)
		if i == 41 {
			lines.WriteString("noseparator\n\n")
		}
	}
	if err := os.WriteFile(file, []byte(lines.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	_, stderr, code := nodes[1].try("import", file)
	if code != 1 || !strings.Contains(stderr, "43") {
		t.Errorf("exit code %d, want 1; messages, which should name line 43:\n%s", code, stderr)
	}
	stdout, stderr, code := nodes[2].try("keys")
	if n := strings.Count(stdout, "\n") - strings.Count(before, "\n"); code != 0 || n != records {
		t.Errorf("%d new keys are listed, want %d (exit code %d): %s", n, records, code, stderr)
	}
	for i := 0; i < records; i += 9973 {
		stdout, _, _ := nodes[i%3].try("get", fmt.Sprintf("%08d-key", i))
		if want := fmt.Sprintf("%d value", i); stdout != want {
			t.Errorf("record %d: %q, want %q", i, stdout, want)
		}
	}
}

// A node that dies in the middle of an import loses no record that was not
// reported by its line, and fails no more than what was on its way to it.
func TestImportWhileANodeDies(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3)
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	const records = 60_000
	go func() {
		defer writer.Close()
		for i := range records {
			if i == records/2 {
				nodes[2].kill()
			}
			if _, err := fmt.Fprintf(writer, "key-%d value\n", i); err != nil {
				t.Error(err)
				return
			}
		}
	}()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, nodes[0].url("/v1/bulk"), reader)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "text/plain")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	type line struct {
		Read, Stored, Failed, Line int64
		Error                      string
		Done                       bool
	}
	failed, why := map[int64]bool{}, map[string]int{}
	var end line
	for d := json.NewDecoder(resp.Body); d.More(); {
		var l line
		if err := d.Decode(&l); err != nil {
			t.Fatal(err)
		}
		if l.Error != "" {
			failed[l.Line] = true
			why[l.Error]++
		}
		end = l
	}
	if !end.Done || end.Read != records || end.Stored+end.Failed != records || end.Failed != int64(len(failed)) {
		t.Fatalf("totals %+v, %d lines reported", end, len(failed))
	}
	t.Logf("%d of %d records failed: %v", end.Failed, records, why)
	if end.Failed > 3000 { // the batches that were on their way to n3, or through it
		t.Error("records failed that two replicas could have taken")
	}
	for i := range records {
		if failed[int64(i)+1] || i%50 != 0 {
			continue
		}
		key := fmt.Sprintf("key-%d", i)
		if got := send(http.MethodGet, nodes[i%2].key(key), ""); got.body != "value" {
			t.Fatalf("record %d was not reported: %+v", i, got)
		}
	}
}

// A duplicate name is refused before it serves, and the first is undisturbed.
func TestDuplicateNameIsRefused(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 2)
	twin := newNode(t, "n2", strings.TrimSuffix(nodes[0].ip, ".1")+".9")
	twin.args = append(twin.args, "--join", nodes[0].ip+":7946")
	twin.start()
	twin.ends(t, "another node has this name")
	awaitMembers(t, nodes, 2)
}

// An interrupt drains and ends with 0.
func TestInterruptEndsWithZero(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 1)
	if err := nodes[0].stop(); err != nil {
		t.Error(err)
	}
}
