package migrate

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/backup"
	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/vocab/importstate"
)

// An unfinished import has a hash with its state, and a manifest and a skip list for each shard, in database 0 of the target.
const (
	stateKey       = importstate.Key
	manifestPrefix = stateKey + ":keys:"
	skippedPrefix  = manifestPrefix + "skipped:"
	absentKey      = manifestPrefix + "absent" // never exists

	fieldToken        = importstate.Token // identifies the last commit
	fieldSource       = "source"          // the URL without credentials
	fieldLayout       = "layout"          // see Topology
	fieldShards       = "shards"          // the number of manifests
	fieldSafeUntil    = "safe-until"      // no key expires before this Unix second; 0 invalidates the checkpoints
	fieldComplete     = "complete"        // present once only the release of expiries is left
	fieldHeldFields   = "held-fields"     // present if the expiry of a hash field may be held
	fieldWrittenUntil = "written-until"   // the import has written no key after this Unix millisecond
	fieldInUse        = "in-use"          // the evidence that clients have switched, once there is any
	fieldNeedsSkip    = "needs-skip"      // present if only a run with --skip-unsupported can resume
)

func (k key) reserved() bool {
	return k.db == 0 && (k.name == stateKey || strings.HasPrefix(k.name, manifestPrefix))
}

// isBackupLease reports whether a key is the lease of scheduled backups, which nodes write and which always expires.
func (k key) isBackupLease(expires bool) bool { return expires && k == key{0, backup.LeaseKey} }

// isUserData reports whether a listed key was written by a client or copied from the source.
func isUserData(db int, info client.KeyInfo) bool {
	k := key{db, info.RawKey()}
	return !k.reserved() && !k.isBackupLease(info.Expires != nil)
}

// state holds the fields of stateKey. It is empty if no import is in progress.
type state map[string]string

func readState(ctx context.Context, c *client.Client) (s state, err error) {
	reply, err := c.Command(ctx, 0, []string{"HGETALL", stateKey})
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(reply, &s)
	return s, err
}

func (s state) number(field string) int64 {
	n, _ := strconv.ParseInt(s[field], 10, 64) // A missing field is 0.
	return n
}

// resumable reports whether the checkpoints still describe the target's keys.
func (s state) resumable() bool { return time.Now().Unix() < s.number(fieldSafeUntil) }

func setState(fieldsAndValues ...string) op {
	return call(0, append([]string{"HSET", stateKey}, fieldsAndValues...)...)
}

func dropState(fields ...string) op { return call(0, append([]string{"HDEL", stateKey}, fields...)...) }

// keys returns the names of all keys that hold the state.
func (s state) keys() []string {
	names := []string{stateKey}
	for i := range s.number(fieldShards) {
		names = append(names, manifestPrefix+itoa(i), skippedPrefix+itoa(i))
	}
	return names
}

func noteHeldFields() op { return setState(fieldHeldFields, "1") }

// checkpoint is the position up to which a shard's stream was applied.
type checkpoint struct {
	Position
	db int // A master that resumes does not repeat its last SELECT.
}

func checkpointField(shard int) string { return "checkpoint:" + itoa(shard) }

func (c checkpoint) save(shard int) op {
	return setState(checkpointField(shard), fmt.Sprintf("%s %d %d", c.ID, c.Offset, c.db))
}

func dropCheckpoint(shard int) op { return dropState(checkpointField(shard)) }

// checkpoint returns a shard's checkpoint, which is zero until its snapshot is loaded.
func (s state) checkpoint(shard int) (c checkpoint) {
	if _, err := fmt.Sscan(s[checkpointField(shard)], &c.ID, &c.Offset, &c.db); err != nil {
		return checkpoint{}
	}
	return c
}

// reached reports whether everything before head was applied.
func (c checkpoint) reached(head Position) bool {
	return c.ID == head.ID && c.Offset >= head.Offset
}
