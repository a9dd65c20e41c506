package e2e

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

// marker starts the stored keys of databases 1 to 15 and of internal data since 85f0f7e.
const marker = "\xff\xfe\x9c\x17\xd3\x6b\xa5\x0e"

var (
	// unclaimedKeys are the stored form of nothing in 85f0f7e.
	unclaimedKeys = []string{marker, marker + "\x00k", marker + "\x01", marker + "\x10k", marker + "k", marker + strings.Repeat("k", 1016)}
	// markedKeys adds the stored forms of another marked key, of a key of database 1, and of an internal key.
	markedKeys = append([]string{marker + "\x00" + marker + "k", marker + "\x01k", marker + "\x10txn/head"}, unclaimedKeys...)
)

func writeMarked(t *testing.T, n *node, keys []string, value string) {
	t.Helper()
	for i, key := range keys {
		if r := send(http.MethodPut, n.key(key), fmt.Sprint(value, i)); r.status/100 != 2 {
			t.Fatalf("put %.20q through %s: %d %s", key, n.name, r.status, r.body)
		}
	}
}

// exportClient waits longer than the client for single keys, because an export scans the whole store
// before it finds the few keys with a prefix.
var exportClient = &http.Client{Transport: browser.Transport, Timeout: time.Minute}

// checkMarked expects keys, and no other key with the marker, in reads, listings, scans and exports.
func checkMarked(t *testing.T, n *node, keys []string, value string) {
	t.Helper()
	c := redisOf(t, n, 0)
	var export string
	await(t, time.Minute, func() error { // an export must start again if the executor moves, as it does after a restart
		r := sendBy(exportClient, http.MethodGet, n.url("/v1/export?prefix="+escape(marker)), "")
		export = r.body
		if strings.Contains(export, "snapshot_lost") {
			return errors.New(export)
		}
		if r.status != http.StatusOK {
			t.Fatalf("export through %s: %d %s", n.name, r.status, shortened(export))
		}
		return nil
	})
	for i, key := range keys {
		want := fmt.Sprint(value, i)
		if got, viaRedis := send(http.MethodGet, n.key(key), "").body, c.Get(t.Context(), key).Val(); got != want || viaRedis != want {
			t.Errorf("%.20q through %s: %.100q over HTTP, %q over Redis, want %q", key, n.name, got, viaRedis, want)
		}
		if !strings.Contains(export, `"`+base64.StdEncoding.EncodeToString([]byte(key))+`"`) {
			t.Errorf("the export of %s lacks %.20q", n.name, key)
		}
	}
	var scanned []string
	for scan := c.Scan(t.Context(), 0, marker+"*", 1000).Iterator(); scan.Next(t.Context()); {
		scanned = append(scanned, scan.Val())
	}
	slices.Sort(scanned)
	if !slices.Equal(scanned, slices.Sorted(slices.Values(keys))) || strings.Count(export, `"key`) != len(keys) {
		t.Errorf("%s scans %.20q and exports %.2000s", n.name, scanned, export)
	}
}

func TestMarkedKeysSurviveUpgrades(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name     string
		releases []*release
		keys     []string
	}{
		{"directly", []*release{rollingRelease}, markedKeys},
		{"through " + txnRelease.commit, []*release{rollingRelease, txnRelease}, unclaimedKeys},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			nodes, target := newNodes(t, 2), t.TempDir()
			n, restored := nodes[0], nodes[1]
			n.program = c.releases[0].program(t)
			n.args = append(append(n.args, "--redis", n.ip+":6379"), onDisk(t.TempDir())...)
			n.start()
			awaitReady(t, n)
			backUp := func() {
				if out, errs, code := n.try("backup", target); code != 0 {
					t.Fatal(out, errs)
				}
			}
			writeMarked(t, n, c.keys, "v")
			expect(t, 201, http.MethodPut, n.key(marker+"deleted"), "")
			backUp()
			expect(t, 204, http.MethodDelete, n.key(marker+"deleted"), "")
			gone, inDB1 := marker+"gone", int64(0)
			expect(t, 201, http.MethodPut, n.key(gone), "")
			for _, r := range c.releases[1:] {
				n.restartAs(r.program(t))
				await(t, time.Minute, func() error { return redisOf(t, n, 1).Set(t.Context(), "mine", "v", 0).Err() })
				expect(t, 201, http.MethodPut, n.key(c.keys[1]), "newer")
				inDB1++
			}
			n.restartAs(binary)
			n.awaitLevel()
			if inDB1 > 0 {
				if got := expect(t, 200, http.MethodGet, n.key(c.keys[1]), "").body; got != "newer" {
					t.Errorf("the move replaced a newer value with %q", got)
				}
				expect(t, 204, http.MethodDelete, n.key(c.keys[1]), "")
				expect(t, 201, http.MethodPut, n.key(c.keys[1]), "v1")
			}
			expect(t, 204, http.MethodDelete, n.key(gone), "")
			backUp()
			startForCollections(t, restored)
			if out, errs, code := restored.try("restore", "--yes", target); code != 0 {
				t.Fatal(out, errs)
			}
			for _, n := range nodes {
				checkMarked(t, n, c.keys, "v")
				for db, want := range []int64{int64(len(c.keys)), inDB1, 0} {
					if got := doRedis(t, redisOf(t, n, db), "DBSIZE"); got != want {
						t.Errorf("%s has %d keys in database %d, want %d", n.name, got, db, want)
					}
				}
			}
		})
	}
}
