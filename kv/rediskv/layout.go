package rediskv

import (
	"fmt"
	"net/url"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	// formatVersion is the version of the layout that doc.go describes.
	formatVersion = 1
	// clusterGroups is the number of groups that the partitions are divided into in a Redis Cluster. It is
	// large enough to spread evenly over the Cluster's nodes, and small enough that a large batch has several
	// entries per script call.
	clusterGroups = 128
	// slots is how many slots a Redis Cluster has.
	slots = keyhash.Slots
)

// layout builds the names of a namespace's Redis keys.
type layout struct {
	partitions int
	root       string   // prefix of the namespace-wide keys, such as the lease
	groups     []string // prefix of each group's keys
}

func newLayout(namespace string, partitions, groups int) *layout {
	// Escape "{", "}" and "/", so that a name cannot end the hash tag early or collide with another
	// namespace's group.
	name := url.PathEscape(namespace)
	l := &layout{partitions: partitions, root: "thunderdb:{" + name + "}:"}
	for g := range groups {
		tag := name + "/" + strconv.Itoa(g)
		if groups > 1 {
			tag = tagInSlotRange(tag, g*slots/groups, (g+1)*slots/groups)
		}
		l.groups = append(l.groups, "thunderdb:{"+tag+"}:")
	}
	return l
}

// tagInSlotRange appends a numeric suffix to a hash tag, chosen so that the tag's slot is in [from, to).
func tagInSlotRange(tag string, from, to int) string {
	tag += "."
	start := keyhash.Checksum(0, tag)
	for n := 0; ; n++ {
		number := strconv.Itoa(n)
		if slot := int(keyhash.Checksum(start, number)) % slots; from <= slot && slot < to {
			return tag + number
		}
	}
}

// place returns the partition and the group that key belongs to.
func (l *layout) place(key []byte) (partition, group int) {
	partition = kv.Partition(key, l.partitions)
	return partition, partition % len(l.groups)
}

// hash returns the name of the Redis hash that holds a partition's entries.
func (l *layout) hash(partition int) string {
	return l.groups[partition%len(l.groups)] + "p" + strconv.Itoa(partition)
}

// statsKeys returns the Redis keys of a group's counters and expiry index, in the order that the scripts expect.
func (l *layout) statsKeys(group int) []string {
	g := l.groups[group]
	return []string{g + "count", g + "expiry", g + "second", g + "page"}
}

// format returns the namespace's format record, which holds the layout version and the numbers of partitions
// and groups.
func format(partitions, groups int) string {
	return fmt.Sprintf("%d %d %d", formatVersion, partitions, groups)
}

// parseFormat parses a format record. It fails if the record is malformed or has an unsupported version.
func parseFormat(text string) (partitions, groups int, err error) {
	var version int
	n, err := fmt.Sscanf(text, "%d %d %d", &version, &partitions, &groups)
	if n > 0 && version != formatVersion {
		return 0, 0, fmt.Errorf("the store has format %d, but this version supports only format %d", version, formatVersion)
	}
	if err != nil || partitions < 1 || groups < 1 {
		return 0, 0, fmt.Errorf("%w: invalid format record %q", kv.ErrCorrupt, text)
	}
	return partitions, groups, nil
}
