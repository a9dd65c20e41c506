package health

import (
	"fmt"

	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/ring"
)

// forceAdvice is the advice to force-remove a member, with what that loses.
func (v *View) forceAdvice(name string) remedy.Advice {
	return remedy.LastResort("if the stores of all members that are down are gone for good, run %v. %v", remedy.ForceForget(name), v.forceLoss())
}

// forceLoss says what is lost if all members that are down are removed.
func (v *View) forceLoss() string {
	up := UpIn(v.Pool)
	r := v.State.Read
	if v.State.Intact(func(m *ring.Member) bool { return up(m) && len(v.closed(m)) == 0 }) {
		return "That removes all of them; the other members have every acknowledged write."
	}
	var gone, exposed int // partitions
	for p := range r.Partitions() {
		switch left := survivors(r, p, up); {
		case left == 0:
			gone++
		case 2*left < r.Copies():
			exposed++
		}
	}
	switch all := r.Partitions(); {
	case gone > 0 && exposed > 0:
		return fmt.Sprintf("That loses data: %s, which only they hold, and possibly recent writes to another %d%%.",
			shareOfKeys(gone, all), percent(exposed, all))
	case gone > 0:
		return fmt.Sprintf("That loses data: %s, which only they hold.", shareOfKeys(gone, all))
	case exposed > 0:
		return fmt.Sprintf("That can lose data: writes to %s that only they acknowledged.", shareOfKeys(exposed, all))
	}
	return "That can lose data: writes that only they acknowledged."
}

// survivors counts the replicas of a partition that are up with their stores.
func survivors(r *ring.Ring, partition int, up func(*ring.Member) bool) (count int) {
	for _, at := range r.Replicas(partition) {
		if up(&r.Members()[at]) {
			count++
		}
	}
	return count
}

// shareOfKeys formats a number of partitions as a share of the keys, such as "5% of the keys".
func shareOfKeys(partitions, all int) string {
	if partitions == all {
		return "all keys"
	}
	return fmt.Sprintf("%d%% of the keys", percent(partitions, all))
}

// percent returns a part that is not empty as a percentage of at least 1.
func percent(part, all int) int { return max(1, 100*part/all) }
