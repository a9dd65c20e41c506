package migrate

import (
	"errors"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/rdb"
)

// These are the replies to PING and to one PTTL.
const (
	sourceHasKey   = "+PONG\r\n:-1\r\n"
	sourceLacksKey = "+PONG\r\n:-2\r\n"
)

// serveReplies returns the address of a server that sends the same replies on each connection.
func serveReplies(t *testing.T, replies string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(func() {
		listener.Close()
		serving.Wait()
	})
	serving.Go(func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			serving.Go(func() {
				defer c.Close()
				io.WriteString(c, replies)
				io.Copy(io.Discard, c)
			})
		}
	})
	return listener.Addr().String()
}

// snapshotFeed returns a feed whose snapshot has the given keys, and whose master sends fixed replies.
func (f *fixture) snapshotFeed(replies string, keys ...string) *feed {
	f.t.Helper()
	snapshot, err := newTempFile()
	f.must(err)
	w := rdb.NewWriter(snapshot)
	for _, name := range keys {
		w.Begin(collection.String)
		f.must(w.Add(collection.Element{Name: []byte("loaded")}))
		f.must(w.End(0, []byte(name), 0))
	}
	f.must(errors.Join(w.Finish(), w.Close()))
	next := newFeed(f.t.Context(), checkpoint{Position: Position{ID: "id"}}, snapshot)
	next.master.Addr = serveReplies(f.t, replies)
	f.t.Cleanup(next.close)
	return next
}

func TestASnapshotDeletesTheKeysOfTheOneBefore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.must(f.load(t.Context(), f.snapshotFeed(sourceLacksKey, "deleted", "kept")))
	f.must(f.load(t.Context(), f.snapshotFeed(sourceLacksKey, "kept")))
	f.want("MGET deleted kept", `[null,"loaded"]`)
}

// rawFeed returns a feed whose snapshot has a header and opcodes, and then the key k.
func (f *fixture) rawFeed(start string) *feed {
	f.t.Helper()
	snapshot, err := newTempFile()
	f.must(err)
	_, err = io.WriteString(snapshot, start+"\x00\x01k\x06loaded\xff\x00\x00\x00\x00\x00\x00\x00\x00")
	f.must(err)
	next := newFeed(f.t.Context(), checkpoint{Position: Position{ID: "id"}}, snapshot)
	next.master.Addr = serveReplies(f.t, sourceLacksKey)
	f.t.Cleanup(next.close)
	return next
}

func TestModuleDataStopsAFollowerOnlyAfterItHasStoredTheKeys(t *testing.T) {
	t.Parallel()
	const start = "REDIS0010\xf7\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x02\x02\x02\x01\x00"
	f := newFixture(t)
	err := f.load(t.Context(), f.rawFeed(start))
	if _, skippable := errors.AsType[unstorableError](err); !skippable {
		t.Errorf("got %v, want a refusal", err)
	}
	f.want("GET k", `"loaded"`)

	f.SkipUnsupported = true
	f.must(f.load(t.Context(), f.rawFeed(start)))
	f.want("GET k", `"loaded"`)
	if !f.manifest.skipped.has(key{moduleData, "ReJSON-RL"}) {
		t.Errorf("the list is %q", f.manifest.skipped.lines)
	}
}

func TestASnapshotOfSlotsInTransitMakesAFollowerStartOver(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	if err := f.load(t.Context(), f.rawFeed("VALKEY080\xf3\x03job\x01\x00\x05")); !errors.Is(err, errResharding) {
		t.Errorf("got %v, want %v", err, errResharding)
	}
}

func TestASnapshotIsLoadedAgainIfKeysWereNotStored(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.strip.Store("/v1/bulk", true)
	f.must(f.load(t.Context(), f.snapshotFeed(sourceLacksKey, "k")))
	f.want("GET k", `"loaded"`)
}

func TestAFailedLoadLeavesNoCheckpoint(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.markCopied()
	f.want("HSET "+stateKey+" "+fieldSafeUntil+" 1", "0") // A key expires during the load.
	if err := f.load(t.Context(), f.snapshotFeed(sourceLacksKey, "k")); !errors.Is(err, errLapsed) {
		t.Errorf("got %v, want %v", err, errLapsed)
	}
	if s := f.storedState(); s.checkpoint(0).ID != "" || s.copied() {
		t.Errorf("the state is %v; want no checkpoint and no origin", s)
	}
}

func TestASnapshotDoesNotUndoWhatClientsHaveDone(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ command, reply, value string }{
		{"INCR k", "2", `"2"`},
		{"DEL k", "1", "null"},
	} {
		f := newFixture(t)
		f.must(f.replicate("SET k 1"))
		f.markCopied()
		f.want("HSET "+stateKey+" "+fieldWrittenUntil+" 1000", "0") // The import stopped long ago.
		f.want(c.command, c.reply)
		restarted := newShard(f.Follower, 0, f.manifest, checkpoint{})
		err := restarted.load(t.Context(), f.snapshotFeed(sourceHasKey, "k"))
		if _, inUse := errors.AsType[inUseError](err); !inUse {
			t.Errorf("after %s: got %v, want a refusal", c.command, err)
		}
		f.want("GET k", c.value)
	}
}
