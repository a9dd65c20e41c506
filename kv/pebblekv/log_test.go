package pebblekv

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/go-hclog"
)

// The same damage is logged once a minute, on one line. Throttling keeps it from using much CPU.
func TestRepeatedDamageIsLoggedOnceAndThrottled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		on := newGuard(vfs.NewMem(), func() {}, 0).listener(hclog.New(&hclog.LoggerOptions{Output: &log}))
		err := errors.New("checksum mismatch\n<corruption detail carrier>")
		began := time.Now()
		for range 100 {
			on.DataCorruption(pebble.DataCorruptionInfo{Path: "000005.sst", Details: err})
			on.BackgroundError(err)
		}
		if took := time.Since(began); took < 4*time.Second {
			t.Errorf("100 reports of damage took %v; want them throttled to at least 4s", took)
		}
		if n := strings.Count(log.String(), "\n"); n != 2 {
			t.Errorf("the log has %d lines; want 2: %s", n, &log)
		}
		on.DataCorruption(pebble.DataCorruptionInfo{Path: "000006.sst", Details: err})
		if !strings.Contains(log.String(), "000006.sst") {
			t.Error("damage to a second file was not logged")
		}
	})
}

func TestRareDamageIsNotThrottled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		on := newGuard(vfs.NewMem(), func() {}, 0).listener(hclog.NewNullLogger())
		began := time.Now()
		for range corruptRate {
			on.DataCorruption(pebble.DataCorruptionInfo{Details: errors.New("checksum mismatch")})
		}
		if took := time.Since(began); took > 0 {
			t.Errorf("reports of damage within the rate limit took %v; want no delay", took)
		}
	})
}
