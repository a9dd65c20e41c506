package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/launch"
)

// Whatever clients do, a node stays within the memory of its container, and answers health
// checks and those who ask for little.
func TestMemoryIsBounded(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name          string
		mib, valueMiB int
		args          []string
	}{
		{"256 MiB in memory", 256, 1, []string{"--max-memory", "128MiB"}},
		{"512 MiB in memory", 512, 2, nil},
		{"256 MiB on disk", 256, 2, []string{"--store", "disk:" + t.TempDir()}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			n := newNodes(t, 1)[0]
			n.args = append(n.args, test.args...)
			n.inside = memoryGroup(t, test.mib<<20)
			n.start()
			awaitMembers(t, []*node{n}, 1)
			besiege(t, n, test.valueMiB)
			peak := n.peakMemory()
			t.Logf("at most %d MiB were resident", peak>>20)
			if peak > test.mib<<20 {
				t.Errorf("that is more than %d", test.mib)
			}
			if err := n.stop(); err != nil {
				t.Errorf("the node: %v", err)
			}
		})
	}
}

// memoryGroup makes a cgroup with a memory limit, and returns the prefix that runs a command in it.
func memoryGroup(t *testing.T, limit int) []string {
	t.Helper()
	group, err := launch.NewMemoryGroup(limit)
	if err != nil {
		lack(t, "no cgroup for memory can be made here: %v", err)
	}
	t.Cleanup(func() {
		if err := group.Remove(); err != nil {
			t.Error(err)
		}
	})
	return group.Prefix()
}

// peakMemory returns how many bytes of the process were resident at most.
func (n *node) peakMemory() int {
	n.t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.cmd.Process.Pid))
	if err != nil {
		n.t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(status), "VmHWM:")
	text, _, _ = strings.Cut(text, "kB")
	kib, err := strconv.Atoi(strings.TrimSpace(text))
	if err != nil {
		n.t.Fatalf("the process has ended: %v\n%s", err, status)
	}
	return kib << 10
}

const largeValues = 40

// besiege has hostile clients use a node until honest ones have got what they want of it.
func besiege(t *testing.T, n *node, valueMiB int) {
	ctx, end := context.WithTimeout(t.Context(), time.Minute)
	defer end()
	c, err := client.New(n.base)
	if err != nil {
		t.Fatal(err)
	}
	large := []byte(strings.Repeat("v", valueMiB<<20))
	if _, err := c.Put(ctx, "larger", append(large, 'v')); !errors.Is(err, client.ErrTooLarge) {
		t.Errorf("the default limit is not %d MiB: %v", valueMiB, err)
	}
	for i := range largeValues / valueMiB {
		if _, err := c.Put(ctx, fmt.Sprint("large", i), large); err != nil {
			t.Fatal(err)
		}
	}
	var clients, honest sync.WaitGroup
	for _, h := range hostile() {
		for range h.clients {
			clients.Go(func() { h.attack(ctx, n.ip+":8080") })
		}
	}
	for name, use := range map[string]func() error{
		"health": func() error { return n.healthy(ctx) },
		"small": func() error {
			_, err := c.Put(ctx, "small", []byte("v"))
			if err == nil {
				_, err = c.Get(ctx, "small")
			}
			return err
		},
		"keys": func() error {
			for _, err := range c.Keys(ctx, "") {
				if err != nil {
					return err
				}
			}
			return nil
		},
	} {
		honest.Go(func() {
			for i := range 5 {
				if err := use(); err != nil {
					t.Errorf("%s, time %d: %v", name, i, err)
				}
			}
		})
	}
	for i := range 8 {
		clients.Go(func() {
			for ctx.Err() == nil { // it has to wait, and may be refused
				_, _ = c.Put(ctx, fmt.Sprint("large", i), large)
			}
		})
	}
	honest.Wait()
	end()
	clients.Wait()
}

// healthy asks as a supervisor does, each time on a new connection.
func (n *node) healthy(ctx context.Context) error {
	fresh := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 20 * time.Second}
	for _, path := range []string{"/livez", "/readyz", "/metrics"} {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, n.url(path), nil)
		if err != nil {
			return err
		}
		resp, err := fresh.Do(req)
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, resp.Body)
		_ = resp.Body.Close()
		busy := path == "/readyz" && resp.StatusCode == http.StatusServiceUnavailable // its disk is
		if resp.StatusCode != http.StatusOK && !busy {
			err = errors.Join(err, fmt.Errorf("%s: %s", path, resp.Status))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// attacker is a kind of client that sends something and reads nothing.
type attacker struct {
	clients int
	head    string
	rest    int // bytes that follow
}

func hostile() []attacker {
	var gets []string
	for i := range 128 {
		gets = append(gets, fmt.Sprintf(`{"op":"get","key":"large%d"}`, i%largeValues))
	}
	batch := "[" + strings.Join(gets, ",") + "]"
	return []attacker{
		{clients: 25, head: fmt.Sprintf("POST /v1/batch HTTP/1.1\r\nHost: n\r\nContent-Length: %d\r\n\r\n%s", len(batch), batch)},
		{clients: 50, head: strings.Repeat("GET /v1/kv/large1 HTTP/1.1\r\nHost: n\r\n\r\n", 10)},
		{clients: 20, head: "GET /v1/export HTTP/1.1\r\nHost: n\r\n\r\n"},
		{clients: 60, head: "POST /v1/bulk HTTP/1.1\r\nHost: n\r\nContent-Type: application/x-ndjson\r\nContent-Length: 99999999\r\n\r\n", rest: 6 << 20},
		{clients: 400, head: "GET / HTTP/1.1\r\nHost: n\r\nX: ", rest: 60 << 10},
		{clients: 400, head: "PUT /v1/kv/k HTTP/1.1\r\nHost: n\r\nContent-Length: 99999\r\n\r\n", rest: 20 << 10},
	}
}

// attack sends it all, waits until it is cut off, and begins anew.
func (a attacker) attack(ctx context.Context, addr string) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 6, 6, 6)}}
	rest := []byte(strings.Repeat("v", min(a.rest, 64<<10)))
	for ctx.Err() == nil {
		c, err := dialer.DialContext(ctx, "tcp", addr)
		if err != nil {
			continue
		}
		stop := context.AfterFunc(ctx, func() { _ = c.Close() })
		_, err = io.WriteString(c, a.head)
		for sent := 0; sent < a.rest && err == nil; sent += len(rest) {
			_, err = c.Write(rest)
		}
		for err == nil { // it reads nothing, and sends next to nothing
			pause(ctx, 500*time.Millisecond)
			_, err = c.Write([]byte("v"))
		}
		stop()
		_ = c.Close()
		pause(ctx, time.Second)
	}
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
