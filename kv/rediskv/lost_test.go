package rediskv

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/kv"
)

// everyCall returns calls of the store's methods that contact the server, by name.
func everyCall(s *Store) map[string]func() error {
	ctx := context.Background()
	key := []byte("k")
	return map[string]func() error{
		"Get":   func() error { _, err := s.Get(ctx, key, nil); return err },
		"Apply": func() error { return s.Apply(ctx, []kv.Entry{{Key: key, Version: at(2)}}, nil) },
		"Purge": func() error { return s.Purge(ctx, []kv.Ref{{Key: key, Version: at(1)}}, nil) },
		"GetBatch": func() error {
			errs := make([]error, 1)
			s.GetBatch(ctx, [][]byte{key}, make([]kv.Entry, 1), errs)
			return errs[0]
		},
		"Scan": func() error {
			return s.Scan(ctx, kv.Partition(key, s.layout.partitions), nil, func(*kv.Entry) bool { return true })
		},
		"Occupied": func() error {
			_, err := s.Occupied(ctx, []int{kv.Partition(key, s.layout.partitions), 0})
			return err
		},
		"LoadMeta": func() error { _, err := s.LoadMeta(ctx, "name"); return err },
		"SaveMeta": func() error { return s.SaveMeta(ctx, "name", nil) },
	}
}

// expectLost checks that a store reports data loss on every call. The server must keep no lease or metadata that
// another store could mistake for its own.
func expectLost(t *testing.T, s *Store) {
	t.Helper()
	select {
	case <-s.Lost():
	case <-time.After(2 * time.Minute):
		t.Fatal("the loss is not noticed")
	}
	for name, call := range everyCall(s) {
		if err := call(); !errors.Is(err, kv.ErrLost) || !errors.Is(err, kv.ErrUnavailable) {
			t.Errorf("%s of a store that is lost: %v; want ErrLost and ErrUnavailable", name, err)
		}
	}
	for _, key := range []string{"lease", "meta"} {
		if n, err := s.client.do(context.Background(), "EXISTS", s.layout.root+key); n != int64(0) || err != nil {
			t.Errorf("EXISTS = %d for the %s key, %v; want 0", n, key, err)
		}
	}
}

// furnish writes one entry and one metadata value.
func furnish(t *testing.T, s *Store) {
	t.Helper()
	put(t, s, kv.Entry{Key: []byte("k"), Version: at(1)})
	if err := s.SaveMeta(context.Background(), "name", []byte("data")); err != nil {
		t.Fatal(err)
	}
}

// The connections stay open and no lease renewal is due, so the call itself has to detect the loss.
func TestFirstCallAfterAFlushReportsTheLossAndWritesNothing(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	names := everyCall(&Store{})
	for name := range names {
		log := &record{}
		s := open(t, server.url(), Options{
			Namespace: "n", Partitions: 5, lease: time.Hour, Logger: hclog.New(&hclog.LoggerOptions{Output: log}),
		})
		furnish(t, s)
		server.command(t, "FLUSHALL")
		if err := everyCall(s)[name](); !errors.Is(err, kv.ErrLost) {
			t.Errorf("%s after FLUSHALL = %v; want ErrLost", name, err)
		}
		expectLost(t, s)
		if !log.has("redis has lost data") {
			t.Error("the loss is not logged")
		}
		if n := server.command(t, "DBSIZE").Val(); n != int64(0) {
			t.Errorf("%s: %v keys were written after the loss", name, n)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
	s := open(t, server.url(), Options{Namespace: "n"}) // The namespace can be reused with another number of partitions.
	put(t, s, kv.Entry{Key: []byte("k"), Version: at(1)})
}

func TestIdleStoreDetectsAFlush(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	s := open(t, server.url(), Options{lease: 300 * time.Millisecond})
	server.command(t, "FLUSHALL")
	expectLost(t, s)
}

// Even the first read after the restart must fail instead of reporting a miss, while writers keep running.
func TestServerThatRestartsEmptyIsReportedAsLost(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	s := open(t, server.url(), Options{lease: time.Hour})
	l := startLoad(t, s, 200*time.Millisecond)
	l.more(t)
	server.Kill()
	l.fails(t)
	server.Restart(t)
	until(t, "a read reaches the server", func() bool {
		_, err := s.Get(context.Background(), []byte("w0"), nil)
		if err == nil || !errors.Is(err, kv.ErrUnavailable) {
			t.Fatalf("Get of a lost key = %v; want ErrUnavailable", err)
		}
		return errors.Is(err, kv.ErrLost)
	})
	close(l.done)
	l.group.Wait()
	expectLost(t, s)
}

// The server still has entries and metadata, but they are stale.
func TestServerRestoredFromAnOldSnapshotIsReportedAsLost(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	for _, first := range []string{"Get", "GetBatch", "Scan", "Occupied", "LoadMeta", "Apply"} {
		name := newNamespace()
		s := open(t, server.url(), Options{Namespace: name, lease: time.Hour})
		furnish(t, s)
		server.command(t, "SAVE")
		if err := s.renew(context.Background(), func() bool { return false }); err != nil {
			t.Fatal(err)
		}
		put(t, s, kv.Entry{Key: []byte("k"), Version: at(5)})
		server.Kill()
		server.Restart(t)
		if err := everyCall(s)[first](); !errors.Is(err, kv.ErrLost) {
			t.Errorf("%s after the server was rolled back = %v; want ErrLost", first, err)
		}
		expectLost(t, s)
		s.Close()
		again := open(t, server.url(), Options{Namespace: name})
		if _, err := again.LoadMeta(context.Background(), "name"); !errors.Is(err, kv.ErrNotFound) {
			t.Errorf("LoadMeta after reopening = %v; want ErrNotFound", err)
		}
	}
}

func TestLossOrRollbackOfOneClusterGroupIsDetected(t *testing.T) {
	t.Parallel()
	url, ctx := commonCluster(t), context.Background()
	for first, gone := range map[string]bool{
		"Get": true, "GetBatch": true, "Scan": true, "Occupied": true, "Apply": true, "Purge": true, "": false,
	} {
		lease := time.Hour
		if first == "" { // No call is made, so the lease renewal has to detect it.
			lease = 300 * time.Millisecond
		}
		name := newNamespace()
		s := open(t, url, Options{Namespace: name, lease: lease})
		furnish(t, s)
		_, group := s.layout.place([]byte("k"))
		var err error
		if mark := s.guard(group); gone {
			hash := s.layout.hash(kv.Partition([]byte("k"), s.layout.partitions))
			_, err = s.client.do(ctx, "DEL", mark, redis.Args{hash}.AddFlat(s.layout.statsKeys(group))...)
		} else {
			_, err = s.client.do(ctx, "SET", mark, 0)
		}
		if err != nil {
			t.Fatal(err)
		}
		if first != "" {
			if err := everyCall(s)[first](); !errors.Is(err, kv.ErrLost) {
				t.Errorf("%s after one group was lost = %v; want ErrLost", first, err)
			}
		}
		expectLost(t, s)
		s.Close()
	}
}

func TestOpenDetectsAPartialLossAndDropsTheMetadata(t *testing.T) {
	t.Parallel()
	url, name, log := commonCluster(t), newNamespace(), &record{}
	ctx := context.Background()
	opts := Options{Namespace: name, Logger: hclog.New(&hclog.LoggerOptions{Output: log})}
	s := open(t, url, opts)
	furnish(t, s)
	s.Close()
	s = open(t, url, opts)
	if data, err := s.LoadMeta(ctx, "name"); string(data) != "data" || log.has("lost") {
		t.Fatalf("LoadMeta after a clean reopen = %q, %v; want \"data\" and no loss logged", data, err)
	}
	if _, err := s.client.do(ctx, "DEL", s.guard(7)); err != nil {
		t.Fatal(err)
	}
	s.Close()
	s = open(t, url, opts)
	if _, err := s.LoadMeta(ctx, "name"); !errors.Is(err, kv.ErrNotFound) || !log.has("lost some entries") {
		t.Errorf("LoadMeta after a loss = %v; want ErrNotFound and the loss logged", err)
	}
	if err := s.SaveMeta(ctx, "name", []byte("data")); err != nil {
		t.Fatal(err)
	}
	s.Close()
	s = open(t, url, opts)
	if _, err := s.LoadMeta(ctx, "name"); err != nil {
		t.Errorf("LoadMeta of metadata saved after the loss = %v; want nil", err)
	}
}

func TestKeysNeverWrittenAreMissesAndNotDataLoss(t *testing.T) {
	t.Parallel()
	for _, url := range []string{commonServer(t).url(), commonCluster(t)} {
		s := open(t, url, Options{})
		keys := make([][]byte, 200)
		for i := range keys {
			keys[i] = fmt.Append(nil, i)
		}
		errs := make([]error, len(keys))
		s.GetBatch(context.Background(), keys, make([]kv.Entry, len(keys)), errs)
		for i, err := range errs {
			if !errors.Is(err, kv.ErrNotFound) {
				t.Fatalf("GetBatch of %s: %v; want ErrNotFound", keys[i], err)
			}
		}
	}
}
