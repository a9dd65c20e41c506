package ring

import "slices"

// zoneQuota limits a partition's replicas per zone, regardless of the order in which they are assigned. The
// field each is the number that every zone gets, if it has enough members. The field extra is the number of
// zones that get one more.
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

// admits reports whether member can become another replica of a partition whose current replicas are held. It
// must not be one already, and its zone must stay within the quota.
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
