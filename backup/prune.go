package backup

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// Prune calls [Backup.Prune] on the newest backup at the target. If several clusters share the
// target, call that method on the result of Save instead.
func Prune(ctx context.Context, at Target, keep time.Duration) (removed []string, err error) {
	all, err := List(ctx, at)
	if b := latest(all); b != nil {
		return b.Prune(ctx, keep)
	}
	return nil, err
}

// Prune removes the backups of b's cluster that are older than keep and that no retained backup
// depends on, and returns their names. Age counts from the cluster's newest backup, not from the
// local clock. That backup always stays, and a backup is removed only if the files that replace it are intact.
// Backups of other clusters, and those with a manifest this version cannot read, are never removed.
// Neither are the backups that an unreadable one may build on.
func (b *Backup) Prune(ctx context.Context, keep time.Duration) (removed []string, err error) {
	all, err := List(ctx, b.target)
	if err != nil {
		return nil, err
	}
	own := slices.DeleteFunc(OfCluster(all, b.Cluster), (*Backup).unreadable)
	unreadable := slices.DeleteFunc(OfCluster(all, b.Cluster), func(b *Backup) bool { return !b.unreadable() })
	old := withoutPossibleBases(ctx, expendable(own, keep), own, unreadable)
	if len(old) == 0 {
		return nil, nil
	}
	if err := verifyReplacement(ctx, own, old); err != nil {
		return nil, fmt.Errorf("kept the old backups because the newest failed verification: %w", err)
	}
	for _, b := range slices.Backward(old) { // incrementals before their bases
		if err := b.remove(ctx); err != nil {
			return removed, fmt.Errorf("remove backup %s: %w", b.Name, err)
		}
		removed = append(removed, b.Name)
	}
	return removed, nil
}

// verifyReplacement returns an error unless an intact backup replaces the old ones. A long chain loses a branch after
// most backups, which must not cause a read of the whole newest chain each time.
func verifyReplacement(ctx context.Context, all, old []*Backup) error {
	newest := latest(all)
	next := successorInChain(all, old)
	inEarlierLargeChain := next != nil && next.root() != newest.root() && sizeOf(newest.chain()) > smallChain
	if inEarlierLargeChain && verifyLinks(ctx, replacing(next, old)) == nil {
		return nil
	}
	return verifyLinks(ctx, replacing(newest, old))
}

// verifyLinks returns an error if any of the backups is marked as damaged, or has a wrong checksum.
func verifyLinks(ctx context.Context, links []*Backup) error {
	if err := checkMarks(links); err != nil {
		return err
	}
	return verifyChecksums(ctx, links, allFiles)
}

// successorInChain returns the first backup after the old ones that has the same full backup as all of them, or nil.
func successorInChain(all, old []*Backup) *Backup {
	last := old[len(old)-1]
	inOtherChain := func(b *Backup) bool { return b.root() != last.root() }
	if slices.ContainsFunc(old, inOtherChain) {
		return nil
	}
	for _, b := range all {
		if b.Name > last.Name && !inOtherChain(b) {
			return b
		}
	}
	return nil
}

// replacing returns the links of a newer chain that must be intact before old backups are removed. A large chain
// omits the links that all of them depend on, because they could not make up for damage there.
func replacing(newer *Backup, old []*Backup) []*Backup {
	chain := newer.chain()
	if sizeOf(chain) <= smallChain {
		return chain
	}
	return slices.DeleteFunc(chain, func(link *Backup) bool {
		return !slices.ContainsFunc(old, func(b *Backup) bool { return !b.Unfinished() && !slices.Contains(b.chain(), link) })
	})
}

// minUnfinished is the minimum retention of an unfinished backup, which may still be in progress.
const minUnfinished = 24 * time.Hour

// expendable returns those of one cluster's backups that are past retention.
func expendable(all []*Backup, keep time.Duration) []*Backup {
	newest := latest(all)
	if newest == nil {
		return nil
	}
	needed := map[*Backup]bool{}
	// The chain of a backup whose base is not accessible is linked only by names.
	deniedBases := map[string]bool{}
	for _, b := range slices.Backward(all) {
		age := newest.Began.Sub(b.Began)
		switch {
		case b.denied && (age <= max(keep, minUnfinished) || deniedBases[b.Name]):
			needed[b] = true
			deniedBases[b.After] = true
		case b.Fault != "":
			needed[b] = age <= max(keep, minUnfinished)
		case b == newest || age <= keep:
			for _, part := range b.chain() {
				needed[part] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(b *Backup) bool { return needed[b] })
}
