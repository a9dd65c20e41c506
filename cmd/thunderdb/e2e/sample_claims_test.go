package e2e

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// This file has the sample of a disk store whose claims were waiting in memory when its node was killed.

const claimedKeys = 100

// writeWaitingClaims writes new keys during several write-backs, each twice so that it keeps its claim for another period.
// The first keys are then released, the last ones are only in the journal, and those between only in their claims.
func writeWaitingClaims(s *sample) {
	t := s.t
	n := s.startRelease(s.nodes(1, ""))[0]
	n.awaitLevel()
	s.want.Reads = writeData(t, n, s.release)
	c := redisOf(t, n, 0)
	tick := time.Tick(20 * time.Millisecond)
	for i := range claimedKeys {
		key := fmt.Sprint("claimed-", i)
		doRedis(t, c, "MSET", key, "first", "busy", i)
		doRedis(t, c, "MSET", key, i, "busy", i)
		s.want.Reads = append(s.want.Reads, recordedRead{Command: "GET " + key, Result: fmt.Sprint(i)})
		<-tick
	}
	n.kill()
	s.checkClaimsWait(n.dir)
}

// checkClaimsWait requires that a store has records of claims, and lacks entries for many keys of writeWaitingClaims.
func (s *sample) checkClaimsWait(dir string) {
	merger := *pebble.DefaultMerger
	merger.Name = "thunderdb.counts.1"
	db, err := pebble.Open(filepath.Join(dir, "pebble"), &pebble.Options{ReadOnly: true, Merger: &merger, Logger: quietPebble{pebble.DefaultLogger}})
	s.must(err)
	defer db.Close()
	it, err := db.NewIter(nil)
	s.must(err)
	defer it.Close()
	const prefixEntries, prefixClaims = 4, 255
	var records, entries int
	for ok := it.First(); ok; ok = it.Next() {
		if it.Key()[0] == prefixEntries && mentions(string(it.Key()), "claimed-") == nil {
			entries++
		}
		if it.Key()[0] == prefixClaims {
			records++
		}
	}
	if records == 0 || entries > claimedKeys*3/4 {
		s.t.Errorf("the store has %d records of claims, and entries for %d of %d keys", records, entries, claimedKeys)
	}
}

type quietPebble struct{ pebble.Logger }

func (quietPebble) Infof(string, ...any) {}

func TestOpensTheWaitingClaimsOfEachRelease(t *testing.T) {
	t.Parallel()
	forEachSample(t, func(s *sample) {
		nodes := s.nodes(1, "")
		n := nodes[0]
		s.checkClaimsWait(n.dir)
		s.startAll(nodes)
		checkData(s.t, n, s.want.Reads)
	}, "waiting-claims")
}
