package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/backup"
)

// A backup that was taken after a flush or range deletion cannot undo it. So a restore of the newest backup
// points to an earlier one: to the newest with far more keys if that is quick to find, and otherwise to the
// previous one.

const (
	// searchBytes limits how much is read to count the keys of earlier backups, because a restore is urgent.
	searchBytes = 64 << 20
	// bytesPerOpen is what opening a file counts toward searchBytes.
	bytesPerOpen = 256 << 10
	// shrinkFactor is the ratio of keys from which a backup has far more than another.
	shrinkFactor = 2
)

// earlierBackupAdvice returns a line about the backups that precede the chosen one, or "" if none is usable.
// earlier is in order of age, oldest first. count reads a backup, and records is its result for the chosen one.
func earlierBackupAdvice(earlier []*backup.Backup, records int64, count func(*backup.Backup) (backup.Content, error)) string {
	advice := ""
	budget := int64(searchBytes)
	for i, b := range slices.Backward(earlier) {
		if b.Fault != "" || b.Resumed() {
			continue
		}
		if advice == "" {
			advice = "Keys that were deleted before this backup are not in it. For the previous one, pass --at " + b.Name + "; `thunderdb backups` lists all.\n"
		}
		enough := max(1, shrinkFactor*records)
		mostRecords, cost := measureChain(earlier[:i+1])
		if mostRecords < enough {
			continue
		}
		budget -= cost
		if budget < 0 {
			break
		}
		// Damage to an earlier backup must not keep the chosen one from being restored.
		if has, err := count(b); err == nil && has.Records >= enough {
			return fmt.Sprintf("The earlier backup of %s has %s to restore; to undo a flush or deletion since then, pass --at %s\n",
				b.Ended.UTC().Format(time.RFC3339), recordsOf(has.Records), b.Name)
		}
	}
	return advice
}

// measureChain sums up the manifests of the last backup and of those that it depends on.
func measureChain(all []*backup.Backup) (records, cost int64) {
	needed := all[len(all)-1].Name
	for _, b := range slices.Backward(all) {
		if b.Name == needed {
			records += b.Records()
			cost += b.Size() + bytesPerOpen*int64(len(b.Files))
			needed = b.After
		}
	}
	return records, cost
}
