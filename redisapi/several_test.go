package redisapi

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

func TestRenameNeitherLosesNorDuplicatesConcurrentIncrements(t *testing.T) {
	t.Parallel()
	addr := start(t, newTransactional(t, 0), Config{})
	const clients, rounds = 3, 200
	var adding, moving sync.WaitGroup
	done := make(chan struct{})
	moved := make([]int, clients)
	for i := range clients {
		add, move := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
		adding.Go(func() {
			for range rounds {
				if got := add.do(t, "INCR", "n"); got[0] != ':' {
					t.Errorf("INCR: got %q, want an integer", got)
				}
			}
		})
		moving.Go(func() {
			for last := false; !last; {
				select {
				case <-done:
					last = true
				default:
				}
				to := fmt.Sprintf("n%d.%d", i, moved[i])
				switch got := move.do(t, "RENAME", "n", to); got {
				case "+OK\r\n":
					moved[i]++
				case "-ERR no such key\r\n":
					if got := move.do(t, "EXISTS", to); got != ":0\r\n" {
						t.Errorf("EXISTS %s after a failed RENAME: got %q, want :0", to, got)
					}
				default:
					t.Errorf("RENAME: got %q, want +OK or \"no such key\"", got)
				}
			}
		})
	}
	adding.Wait()
	close(done)
	moving.Wait()
	c := dialRaw(t, "tcp", addr)
	sum := 0
	for i, count := range moved {
		for j := range count {
			got := strings.Fields(c.do(t, "GET", fmt.Sprintf("n%d.%d", i, j)))
			n, err := strconv.Atoi(got[len(got)-1])
			if err != nil {
				t.Fatal(err)
			}
			sum += n
		}
	}
	if want := clients * rounds; sum != want {
		t.Errorf("after %v renames per client the counters add up to %d, want %d", moved, sum, want)
	}
}

func TestBitOpInPlaceKeepsBitsThatAreSetConcurrently(t *testing.T) {
	t.Parallel()
	addr := start(t, newTransactional(t, 0), Config{})
	const bits = 400
	c, other := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
	var setting sync.WaitGroup
	setting.Go(func() {
		for i := range bits {
			other.do(t, "SETBIT", "k", strconv.Itoa(i), "1")
		}
	})
	for range bits {
		c.do(t, "BITOP", "OR", "k", "k", "none")
	}
	setting.Wait()
	if got, want := c.do(t, "BITCOUNT", "k"), fmt.Sprintf(":%d\r\n", bits); got != want {
		t.Errorf("BITCOUNT: got %q, want %q", got, want)
	}
}

func TestInterruptedMultiKeyWriteKeepsTheValueAndReportsUncertain(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	c := dialRaw(t, "tcp", start(t, f, Config{}))
	for _, args := range [][]string{{"SET", "a", "1"}, {"SET", "z", "2"}} {
		c.do(t, args...)
	}
	f.mu.Lock()
	f.fail = func(op *kv.Op) error {
		if op.Verb == kv.Delete || op.Verb == kv.Put && string(op.Key) == "down" {
			return peer.NotSent(peer.ErrUnavailable)
		}
		return nil
	}
	f.mu.Unlock()
	for _, step := range []struct{ command, want string }{
		{"RENAME a b", "-UNCERTAIN"},
		{"MGET a b", "*2\r\n$1\r\n1\r\n$1\r\n1\r\n"},
		{"RENAME a down", "-CLUSTERDOWN"},
		{"COPY a down", "-CLUSTERDOWN"},
		{"BITOP NOT down a", "-CLUSTERDOWN"},
		{"MSETNX down 1", "-CLUSTERDOWN"},
		{"MSETNX c 1 down 1", "-UNCERTAIN"},
		{"MSETNX d 1 z 1", ":0"},
		{"EXISTS d", ":0"},
		{"MSET e 1 down 1", "-UNCERTAIN"},
		{"MSET down 1 e 1", "-UNCERTAIN"},
	} {
		if got := c.do(t, strings.Fields(step.command)...); !strings.HasPrefix(got, step.want) {
			t.Errorf("%s: %q, want %q", step.command, got, step.want)
		}
	}
}
