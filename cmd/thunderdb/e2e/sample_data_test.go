package e2e

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// This file has the data in the samples and in the upgrade tests.

const (
	sampleBulkKeys = 40
	// sampleTTL is 60 years, in seconds.
	sampleTTL = "1893456000"
)

// recordedRead is a read and its result. It is either an HTTP request for Key, or a Redis command.
type recordedRead struct {
	Key     []byte `json:",omitempty"`
	DB      int    `json:",omitempty"`
	Command string `json:",omitempty"`
	Result  string
	Version string `json:",omitempty"` // It is not compared if it is empty.
}

// reader repeats reads through a node until the cluster can answer them.
type reader struct {
	t         *testing.T
	n         *node
	databases map[int]*redis.Client
}

func newReader(t *testing.T, n *node) *reader {
	return &reader{t: t, n: n, databases: map[int]*redis.Client{0: redisOf(t, n, 0), 3: redisOf(t, n, 3)}}
}

// run returns the read with its present result.
func (r *reader) run(read recordedRead) recordedRead {
	r.t.Helper()
	await(r.t, time.Minute, func() error {
		if read.Command != "" {
			reply, err := r.databases[read.DB].Do(r.t.Context(), commandOf(read.Command)...).Result()
			read.Result = abridged(fmt.Sprint(reply))
			return err
		}
		reply := send(http.MethodGet, r.n.key(string(read.Key)), "")
		switch reply.status {
		case http.StatusOK:
			read.Result = fmt.Sprint(reply.header["Content-Type"], reply.header["Thunderdb-Expires"], abridged(reply.body))
			read.Version = reply.header.Get("ETag")
		case http.StatusNotFound:
			read.Result = missingKey
		default:
			return fmt.Errorf("read %q through %s: %d %s", read.Key, r.n.name, reply.status, reply.body)
		}
		return nil
	})
	return read
}

// missingKey is the result for a key that does not exist.
const missingKey = "missing"

// abridged replaces a long text with its size and hash.
func abridged(text string) string {
	if len(text) <= 200 {
		return text
	}
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%d bytes with the hash %x", len(text), sum[:8])
}

// recordKeys reads keys that must all exist, or all be missing.
func recordKeys(t *testing.T, n *node, exist bool, keys ...string) (reads []recordedRead) {
	t.Helper()
	r := newReader(t, n)
	for _, key := range keys {
		read := r.run(recordedRead{Key: []byte(key)})
		if exists := read.Result != missingKey; exists != exist {
			t.Fatalf("%q is %s", key, read.Result)
		}
		reads = append(reads, read)
	}
	return reads
}

// checkData requires what writeData has stored.
func checkData(t *testing.T, n *node, reads []recordedRead) {
	t.Helper()
	checkReads(t, n, reads)
	checkBulk(t, []*node{n}, sampleBulkKeys)
}

func checkReads(t *testing.T, n *node, reads []recordedRead) {
	t.Helper()
	if len(reads) == 0 {
		t.Fatal("no read was recorded")
	}
	r := newReader(t, n)
	for _, want := range reads {
		got := r.run(want)
		if got.Result != want.Result || want.Version != "" && got.Version != want.Version {
			t.Errorf("%q%s in database %d through %s: got %q %s, want %q %s",
				want.Key, want.Command, want.DB, n.name, got.Result, got.Version, want.Result, want.Version)
		}
	}
}

// writeData stores each kind of entry that a release has, except keys with the marker.
func writeData(t *testing.T, n *node, r release) []recordedRead {
	t.Helper()
	expect(t, 201, http.MethodPut, n.key("expired")+"?ttl=1ms", "v")
	bulk(t, n, sampleBulkKeys)
	expect(t, 201, http.MethodPut, n.key("typed"), `{"a":1}`, "Content-Type", "application/json")
	expect(t, 201, http.MethodPut, n.key("\x00\xff"), strings.Repeat("\xfe\x00", 100_000))
	expect(t, 201, http.MethodPut, n.key("expiring")+"?ttl="+sampleTTL+"s", "v")
	expect(t, 201, http.MethodPut, n.key("conditional"), "", "If-None-Match", "*")
	expect(t, 201, http.MethodPut, n.key("deleted"), "v")
	expect(t, 204, http.MethodDelete, n.key("deleted"), "")
	return slices.Concat(
		recordKeys(t, n, true, "typed", "\x00\xff", "expiring", "conditional"),
		recordKeys(t, n, false, "deleted", "expired"),
		writeCollections(t, n, r),
	)
}

// collectionSet has commands that store collections, and commands that read all of them.
type collectionSet struct {
	first  release
	large  bool // Memcached has no large collections.
	writes [][]any
	reads  []string
}

func commandsOf(lines ...string) (commands [][]any) {
	for _, line := range lines {
		commands = append(commands, commandOf(line))
	}
	return commands
}

// collectionSets returns every type and format, small and large.
func collectionSets() []collectionSet {
	return []collectionSet{{
		first: "0.3.0",
		writes: commandsOf("HSET hash f v", "EXPIRE hash "+sampleTTL, "RPUSH list a b", "SADD set a b", "ZADD zset 1.5 a", "PFADD hll a b c",
			"XADD stream 1-1 f v", "XADD stream 2-1 f w", "XGROUP CREATE stream group 0", "XREADGROUP GROUP group consumer COUNT 1 STREAMS stream >"),
		reads: []string{
			"GET string", "HGETALL hash", "PEXPIRETIME hash", "LRANGE list 0 -1", "SORT set ALPHA", "ZRANGE zset 0 -1 WITHSCORES", "PFCOUNT hll",
			"XRANGE stream - +", "XPENDING stream group",
		},
	}, {
		first: "0.3.0", large: true,
		writes: [][]any{
			largeCommand("RPUSH large-list", "%d%s"), largeCommand("ZADD large-zset", "%d %[1]d%s"), largeCommand("HSET large-hash", "%d %s"),
		},
		reads: []string{"LRANGE large-list 0 -1", "ZRANGE large-zset 0 -1 WITHSCORES", "HLEN large-hash", "HGET large-hash 299"},
	}, {
		first:  "0.4.0",
		writes: commandsOf("HSET fields f v g w", "HEXPIRE fields "+sampleTTL+" FIELDS 1 f", "GEOADD places 13.4 52.5 berlin"),
		reads:  []string{"HPEXPIRETIME fields FIELDS 2 f g", "HMGET fields f g", "GEOPOS places berlin"},
	}, {
		first: "0.4.0", large: true,
		writes: [][]any{largeCommand("HSET {c}large-fields", "%d %s"), commandOf("HEXPIRE {c}large-fields " + sampleTTL + " FIELDS 2 0 299")},
		reads:  []string{"HPEXPIRETIME {c}large-fields FIELDS 3 0 1 299", "HMGET {c}large-fields 0 1 299", "HLEN {c}large-fields"},
	}}
}

func (n *node) usesMemcached() bool { return strings.Contains(fmt.Sprint(n.args), "memcached:") }

// writeCollections stores the collections of a release in two databases.
func writeCollections(t *testing.T, n *node, r release) (reads []recordedRead) {
	t.Helper()
	through := newReader(t, n)
	for _, set := range collectionSets() {
		if !r.atLeast(set.first) || set.large && n.usesMemcached() {
			continue
		}
		for db, c := range through.databases {
			await(t, time.Minute, func() error { return c.Do(t.Context(), "HLEN", "missing").Err() })
			doRedis(t, c, "SET", "string", db)
			for _, command := range set.writes {
				doRedis(t, c, command...)
			}
			for _, command := range set.reads {
				reads = append(reads, through.run(recordedRead{DB: db, Command: command}))
			}
		}
	}
	return reads
}

// writePadded stores keys that fill several blocks of a table, and returns them.
func writePadded(t *testing.T, n *node, prefix string, count int) (keys []string) {
	t.Helper()
	for i := range count {
		key := fmt.Sprint(prefix, i)
		expect(t, 201, http.MethodPut, n.key(key), key+strings.Repeat("x", 4000))
		keys = append(keys, key)
	}
	return keys
}

// marker starts the stored keys of databases 1 to 15 and of internal data since 0.3.0.
const marker = "\xff\xfe\x9c\x17\xd3\x6b\xa5\x0e"

var (
	// unclaimedKeys are the stored form of nothing in 0.3.0.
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
