package redisapi

import (
	"context"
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
	addr := start(t, newFake(t), Config{})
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
	addr := start(t, newFake(t), Config{})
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

func TestWriteOfSeveralKeysChangesNoneIfOneIsUnavailable(t *testing.T) {
	t.Parallel()
	n := newFake(t)
	c := dialRaw(t, "tcp", start(t, n, Config{}))
	c.do(t, "SET", "a", "1")
	n.failWith(func(_ context.Context, op *kv.Op) error {
		if string(op.Key) == "down" {
			return peer.NotSent(peer.ErrUnavailable)
		}
		return nil
	})
	for commands, want := range map[string]string{
		"RENAME a down":              "-CLUSTERDOWN",
		"COPY a down":                "-CLUSTERDOWN",
		"BITOP NOT down a":           "-CLUSTERDOWN",
		"MSETNX b 1 down 1":          "-CLUSTERDOWN",
		"MULTI;INCR a;GET down;EXEC": "+OK +QUEUED +QUEUED -CLUSTERDOWN",
	} {
		if got := c.pipeline(t, commands); got != want {
			t.Errorf("%s: got %s, want %s", commands, got, want)
		}
		if got, want := c.do(t, "MGET", "a", "b"), "*2\r\n$1\r\n1\r\n$-1\r\n"; got != want {
			t.Errorf("MGET after %s: got %q, want %q", commands, got, want)
		}
	}
}
