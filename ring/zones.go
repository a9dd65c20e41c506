package ring

import "slices"

// zoneQuota is the rule for zones, in a form that does not depend on the order in which a partition
// gets its replicas. Every zone holds each replicas, or as many as it has members. Then extra
// zones hold one more.
type zoneQuota struct{ each, extra int }

// newZoneQuota returns the quota for members in the given zones, which are counted from 0.
func newZoneQuota(zones []int, replicas int) zoneQuota {
	sizes := make([]int, slices.Max(zones)+1)
	for _, zone := range zones {
		sizes[zone]++
	}
	q := zoneQuota{extra: replicas}
	for {
		larger := 0 // zones with more than q.each members
		for _, size := range sizes {
			if size > q.each {
				larger++
			}
		}
		if larger == 0 || larger > q.extra {
			return q
		}
		q.each++
		q.extra -= larger
	}
}

// admits reports whether a member may join the replicas in held.
func (f *filler) admits(held []int, member int) bool {
	if slices.Contains(held, member) {
		return false
	}
	if there := f.inZone(held, f.zones[member]); there != f.quota.each {
		return there < f.quota.each
	}
	extra := 0
	for i, m := range held {
		if f.inZone(held[:i], f.zones[m]) == f.quota.each {
			extra++
		}
	}
	return extra < f.quota.extra
}
