package pebblekv

import (
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
)

// pebbleLog implements [pebble.Logger].
type pebbleLog struct {
	disk *guard
	log  hclog.Logger
}

func (l pebbleLog) Infof(format string, args ...any) {
	if l.log.IsTrace() {
		l.log.Trace("pebble", "says", fmt.Sprintf(format, args...))
	}
}

func (l pebbleLog) Errorf(format string, args ...any) {
	if l.disk.fault() == nil {
		l.log.Warn("pebble error", "error", fmt.Sprintf(format, args...))
	}
}

// Fatalf breaks the guard instead of exiting the process; see guard.go.
func (l pebbleLog) Fatalf(format string, args ...any) {
	err := fmt.Errorf(format, args...)
	if l.disk.fault() == nil {
		l.log.Error("fatal pebble error", "error", err)
	}
	l.disk.fail(&fault{op: "run", path: "pebble", err: err, sync: true})
}

// corruptPause is how long a failed read waits if more than corruptRate fail in a second. Without it, Pebble
// would retry the reads for a compaction or for table statistics in a busy loop.
const (
	corruptPause = 100 * time.Millisecond
	corruptRate  = 10
)

// noteDamage queues a table for inspection after a failed read, and throttles the reader.
func (g *guard) noteDamage(path string) {
	if g.suspect != nil {
		g.suspect(path)
	}
	g.paceFailedRead()
}

func (g *guard) paceFailedRead() {
	if !g.failedReads.Allow() {
		time.Sleep(corruptPause)
	}
}

// listener returns event handlers that log Pebble's background errors, and report corrupt tables for
// inspection.
func (g *guard) listener(log hclog.Logger) *pebble.EventListener {
	var logged logthrottle.Throttle
	return &pebble.EventListener{
		BackgroundError: func(err error) { // Pebble holds its lock, so this must not block.
			if g.fault() == nil && logged.Allow("upkeep") {
				log.Warn("a flush or compaction failed and will be retried", "error", plain(err))
			}
		},
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			if g.fault() != nil {
				return
			}
			if logged.Allow(info.Path) {
				log.Warn("a read has met a bad block", "path", info.Path, "error", plain(info.Details))
			}
			g.noteDamage(info.Path)
		},
	}
}
