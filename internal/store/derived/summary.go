package derived

import (
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// Summary describes the entries of one partition, including those that have expired or were flushed but are still
// stored. The zero value describes an empty partition.
type Summary struct {
	// Buckets has the sum of the entries' shares for each bucket; see [DigestShare].
	Buckets [Buckets]uint64
	// Entries includes the tombstones.
	Entries int64
	// Bytes is the size of the keys and values of the entries that are not tombstones.
	Bytes int64
	// Timed counts the entries with [Head.Timed], and Claims counts those that are claims.
	Timed, Claims int64
	// LatestEnded is at least the Expires of every tombstone. Until that time, the digest that replicas compare may
	// differ from Buckets, because it treats an entry that has expired too early as a different version.
	LatestEnded int64
	// Databases is indexed by [namespace.ID].
	Databases [namespace.Internal + 1]Tally
}

// Tally describes the entries of one namespace that are not tombstones.
type Tally struct {
	Keys, Expiring int64
	// Hash is the sum of the upper halves of the keys' xxhash64.
	Hash uint32
}

// Keys returns how many entries are not tombstones.
func (s *Summary) Keys() (keys int64) {
	for i := range s.Databases {
		keys += s.Databases[i].Keys
	}
	return keys
}

// Expiring returns how many entries have an expiry and are not tombstones.
func (s *Summary) Expiring() (keys int64) {
	for i := range s.Databases {
		keys += s.Databases[i].Expiring
	}
	return keys
}

// Tombstones returns how many entries are tombstones.
func (s *Summary) Tombstones() int64 { return s.Entries - s.Keys() }

// Add counts an entry. timed is as in [Head].
func (s *Summary) Add(e *kv.Entry, timed bool) {
	s.Apply(ChangeOf(e.Key, Head{}, HeadOf(e, timed)))
}

// Remove is the inverse of Add, except that it leaves LatestEnded.
func (s *Summary) Remove(e *kv.Entry, timed bool) {
	s.Apply(ChangeOf(e.Key, HeadOf(e, timed), Head{}))
}

// Apply adds a change. The order of changes does not matter.
func (s *Summary) Apply(c Change) {
	s.Buckets[c.Bucket] += c.Digest
	s.Bytes += c.Bytes
	s.LatestEnded = max(s.LatestEnded, c.Ended)
	if c.Counts == (Counts{}) {
		return
	}
	s.Entries += int64(c.Entries)
	s.Timed += int64(c.Timed)
	s.Claims += int64(c.Claims)
	tally := &s.Databases[c.Database]
	tally.Keys += int64(c.Keys)
	tally.Expiring += int64(c.Expiring)
	tally.Hash += uint32(c.Keys) * c.KeyHash
}

// Merge adds all changes that were applied to other.
func (s *Summary) Merge(other *Summary) {
	for i, sum := range other.Buckets {
		s.Buckets[i] += sum
	}
	s.Entries += other.Entries
	s.Bytes += other.Bytes
	s.Timed += other.Timed
	s.Claims += other.Claims
	s.LatestEnded = max(s.LatestEnded, other.LatestEnded)
	for i := range other.Databases {
		s.Databases[i].Keys += other.Databases[i].Keys
		s.Databases[i].Expiring += other.Databases[i].Expiring
		s.Databases[i].Hash += other.Databases[i].Hash
	}
}

// Describes reports whether s is correct for the entries that a scan has added to scanned.
func (s *Summary) Describes(scanned *Summary) bool {
	loose := *scanned
	loose.LatestEnded = max(loose.LatestEnded, s.LatestEnded)
	return *s == loose
}
