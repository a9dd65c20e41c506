package backup

import (
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// A chain is extended under these rules:
//
//  1. It ends after wholeEvery, or maxChanges incremental backups.
//  2. It continues past that until restPerWhole times the duration of its full backup have passed, so that a large
//     cluster is not busy with full backups. A backup then builds on an earlier link if it can, which keeps the chain short.
//  3. It always ends after maxChainAge, or at maxLinks, because a restore has one file of each link in memory.
const (
	wholeEvery = 24 * time.Hour
	maxChanges = 24

	restPerWhole = 20
	// slowWhole is the duration of a full backup from which rule 2 applies.
	slowWhole = 5 * time.Minute
	// maxRebase is the greatest age of such an earlier link. Incremental exports reach back 3.5 hours.
	maxRebase = 3*time.Hour + 10*time.Minute

	maxChainAge = 7 * 24 * time.Hour
	maxLinks    = 64
)

func (b *Backup) duration() time.Duration { return b.Ended.Sub(b.Began) }

// baseAfter returns the base of the backup that follows previous, or nil if that must be a full one.
func baseAfter(previous *Backup, ring *client.Ring, now time.Time) *Backup {
	if previous == nil || previous.Cluster != ring.Cluster || previous.Partitions != ring.Partitions {
		return nil
	}
	chain := previous.chain()
	whole := previous.root()
	age := now.Sub(whole.Began)
	if len(chain) <= maxChanges && age < wholeEvery {
		return previous
	}
	took := whole.duration()
	resting := took >= slowWhole && age/restPerWhole < took
	if !resting || age >= maxChainAge || len(chain) >= maxLinks {
		return nil
	}
	for _, link := range slices.Backward(chain) {
		if len(chain) > maxChanges && now.Sub(link.Began) <= maxRebase {
			return link
		}
	}
	return previous
}
