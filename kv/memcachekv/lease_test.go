package memcachekv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

func TestNamespacesIsolateEntriesAndMetadata(t *testing.T) {
	t.Parallel()
	addrs := sharedServers(t, 1)
	ns := unique()
	var stores []*Store
	for i, name := range []string{ns, ns + "/2", ns + " 3", strings.Repeat(ns, 20)} {
		st := open(t, Options{Namespace: name}, addrs...)
		put(t, st, entry("k", i))
		if err := st.SaveMeta(context.Background(), "id", []byte{byte(i)}); err != nil {
			t.Fatal(err)
		}
		stores = append(stores, st)
	}
	for i, st := range stores {
		expect(t, st, entry("k", i))
		if data, err := st.LoadMeta(context.Background(), "id"); err != nil || data[0] != byte(i) {
			t.Errorf("LoadMeta = %v, %v; want [%d]", data, err, i)
		}
	}
}

func TestOpenRefusesANamespaceInUseUntilItIsClosed(t *testing.T) {
	t.Parallel()
	addrs := sharedServers(t, 2)
	ns := unique()
	first := open(t, Options{Namespace: ns, leaseSeconds: 3600}, addrs...)
	openFails(t, Options{Namespace: ns, Patience: time.Hour}, addrs, "in use", fmt.Sprintf("process %d", os.Getpid()), addrs[0])
	openFails(t, Options{Namespace: ns}, addrs[1:], "in use", addrs[1])
	put(t, first, entry("k", 1)) // The first store is unaffected.
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	expect(t, open(t, Options{Namespace: ns, Waits: neverWaits(t)}, addrs...), entry("k", 1))
}

func TestOpenTakesOverAnExpiredLeaseAndFencesTheOldHolder(t *testing.T) {
	t.Parallel()
	addrs := sharedServers(t, 1)
	ns := unique()
	st := open(t, Options{Namespace: ns, leaseSeconds: 3600}, addrs...)
	put(t, st, entry("k", 1))
	st.stopRenewals() // from here on it is as if the process had been killed
	openTimesOut(t, Options{Namespace: ns}, addrs, "in use")
	st.opts.leaseSeconds = 2 // one more renewal makes the lease lapse soon
	if err := st.servers[0].checkNow(t.Context()); err != nil {
		t.Fatal(err)
	}
	expect(t, open(t, Options{Namespace: ns}, addrs...), entry("k", 1))
	// The old holder was only paused, and must not continue.
	if _, err := st.Get(context.Background(), []byte("k"), nil); !errors.Is(err, kv.ErrUnavailable) || !strings.Contains(err.Error(), "has taken the namespace") {
		t.Errorf("Get after the namespace was taken: %v; want ErrUnavailable that reports the takeover", err)
	}
	if err := st.SaveMeta(context.Background(), "id", nil); !errors.Is(err, kv.ErrUnavailable) {
		t.Errorf("SaveMeta after the namespace was taken: %v; want ErrUnavailable", err)
	}
}

// It does so even though the other store has been closed since.
func TestPausedStoreDetectsThatAnotherUsedItsNamespace(t *testing.T) {
	t.Parallel()
	addrs := sharedServers(t, 1)
	ns := unique()
	asleep := open(t, Options{Namespace: ns}, addrs...)
	asleep.stopRenewals()
	unset(t, addrs[0], asleep.names.lease) // Simulate the lease's expiry.
	other := open(t, Options{Namespace: ns}, addrs...)
	if err := other.Close(); err != nil {
		t.Fatal(err)
	}
	asleep.servers[0].trusted.Store(new(time.Time))
	if _, err := asleep.Get(context.Background(), []byte("k"), nil); !errors.Is(err, kv.ErrUnavailable) || !strings.Contains(err.Error(), "has used the namespace") {
		t.Errorf("Get after the namespace was used by another: %v; want ErrUnavailable that reports this use", err)
	}
}

func TestOpenRefusesOneServerListedUnderTwoNames(t *testing.T) {
	t.Parallel()
	addr := sharedServers(t, 1)[0]
	_, port, _ := net.SplitHostPort(addr)
	ns := unique()
	openFails(t, Options{Namespace: ns}, []string{addr, "localhost:" + port}, "also listed under another address")
	open(t, Options{Namespace: ns, Waits: neverWaits(t)}, addr)
}

// The lease is the first item that Open writes.
func TestOpenSucceedsIfTheReplyToItsLeaseWriteIsLost(t *testing.T) {
	t.Parallel()
	r := newRelay(t, sharedServers(t, 1)[0])
	var lost atomic.Bool
	cut := func(data []byte) bool {
		return bytes.HasPrefix(data, []byte("STORED")) && lost.CompareAndSwap(false, true)
	}
	r.cut.Store(&cut)
	put(t, open(t, Options{}, r.Addr().String()), entry("k", 1))
	if !lost.Load() {
		t.Error("the relay dropped no reply; want it to drop the first STORED")
	}
}

// Deleting the record and the marks resets the store, and makes its old entries unreachable.
func TestOpenRefusesAChangedServerListUntilTheStoreIsReset(t *testing.T) {
	t.Parallel()
	addrs := sharedServers(t, 3)
	ns := unique()
	st := open(t, Options{Namespace: ns}, addrs[:2]...)
	var old []kv.Entry
	for i := range 100 {
		old = append(old, entry(fmt.Sprint("k", i), 1))
	}
	put(t, st, old...)
	st.Close()
	a, b, c := addrs[0], addrs[1], addrs[2]
	for _, list := range [][]string{addrs, {a}, {b}, {b, a}, {a, c}, {c, b}} {
		openFails(t, Options{Namespace: ns}, list, "the entries are spread over "+a+","+b+",", st.names.record, st.names.mark)
	}
	st = open(t, Options{Namespace: ns}, a, b)
	for _, e := range old {
		expect(t, st, e)
	}
	for _, list := range [][]string{{b, c, a}, {a, b}} {
		st.Close()
		for _, addr := range addrs {
			unset(t, addr, st.names.record)
			unset(t, addr, st.names.mark)
		}
		st = open(t, Options{Namespace: ns}, list...)
		for _, e := range old {
			expectNone(t, st, string(e.Key))
		}
	}
	st.Close()
	unset(t, a, st.names.mark) // The record also holds the server list.
	openFails(t, Options{Namespace: ns}, []string{a, c}, "the entries are spread over "+a+","+b+",")
}

func TestReopenKeepsEntriesAndMetadata(t *testing.T) {
	t.Parallel()
	for _, count := range []int{1, 3} {
		addrs := sharedServers(t, count)
		ns := unique()
		st := open(t, Options{Namespace: ns}, addrs...)
		var entries []kv.Entry
		for i := range 100 {
			entries = append(entries, entry(fmt.Sprint("k", i), i))
		}
		put(t, st, entries...)
		facts := map[string][]byte{"id": []byte("me\x00"), "ring": make([]byte, 64<<10), "none": {}}
		for name, data := range facts {
			if err := st.SaveMeta(context.Background(), name, data); err != nil {
				t.Fatal(err)
			}
		}
		for range 2 {
			st.Close()
			st = open(t, Options{Namespace: ns}, addrs...)
			for _, e := range entries {
				expect(t, st, e)
			}
			for name, want := range facts {
				if got, err := st.LoadMeta(context.Background(), name); err != nil || !slices.Equal(got, want) {
					t.Errorf("LoadMeta(%q) = %.20q (%d bytes), %v; want the %d bytes that were saved", name, got, len(got), err, len(want))
				}
			}
		}
	}
}

func TestOpenRefusesANewerOrInvalidRecord(t *testing.T) {
	t.Parallel()
	addrs := sharedServers(t, 1)
	st := open(t, Options{}, addrs...)
	st.Close()
	for data, want := range map[string]string{`{"Format":2}`: "format 2, but this version supports only format 1", "nonsense": "invalid store record"} {
		set(t, addrs[0], st.names.record, data)
		openFails(t, Options{Namespace: st.opts.Namespace}, addrs, want, st.names.record)
	}
}

func TestOversizedMetadataIsRefusedAndTheRestIsKept(t *testing.T) {
	t.Parallel()
	st := open(t, Options{}, sharedServers(t, 1)...)
	ctx := context.Background()
	if err := st.SaveMeta(ctx, "a", make([]byte, 500<<10)); err != nil {
		t.Fatal(err)
	}
	if err := st.SaveMeta(ctx, "b", make([]byte, 500<<10)); !errors.Is(err, kv.ErrTooLarge) {
		t.Errorf("a second half MiB of metadata: %v, want ErrTooLarge", err)
	}
	if err := st.SaveMeta(ctx, "c", []byte("c")); err != nil {
		t.Error(err)
	}
	if data, err := st.LoadMeta(ctx, "a"); err != nil || len(data) != 500<<10 {
		t.Errorf("LoadMeta of the first value = %d bytes, %v; want 500 KiB", len(data), err)
	}
}

func TestConcurrentMetadataSavesAllSurviveReopening(t *testing.T) {
	t.Parallel()
	addrs := sharedServers(t, 1)
	st := open(t, Options{}, addrs...)
	ctx := context.Background()
	var group sync.WaitGroup
	for name := 'a'; name < 'i'; name++ {
		group.Go(func() {
			for i := range 20 {
				if err := st.SaveMeta(ctx, string(name), fmt.Append(nil, i)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	group.Wait()
	st.Close()
	st = open(t, Options{Namespace: st.opts.Namespace}, addrs...)
	for name := 'a'; name < 'i'; name++ {
		if data, err := st.LoadMeta(ctx, string(name)); string(data) != "19" {
			t.Errorf("LoadMeta(%c) = %q, %v; want 19", name, data, err)
		}
	}
}
