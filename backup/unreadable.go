package backup

import (
	"context"
	"fmt"
	"runtime"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/warning"
)

// unreadable reports whether the backup has a manifest that this process cannot read or parse. It may be intact.
func (b *Backup) unreadable() bool { return !b.understood && !b.Unfinished() }

// mayBuildOn reports whether an unreadable backup may have the other as its base. The limit is generous, because an
// incremental export reaches back only a few hours.
func (b *Backup) mayBuildOn(other *Backup) bool {
	began, _ := parseName(b.Name)
	return other.Name < b.Name && began.Sub(other.Ended) <= wholeEvery
}

// withoutPossibleBases returns the old backups that no unreadable one may depend on, and warns if there are others.
func withoutPossibleBases(ctx context.Context, old, readable, unreadable []*Backup) []*Backup {
	neededBy := map[string]*Backup{}
	for _, b := range slices.Backward(readable) {
		if i := slices.IndexFunc(unreadable, func(u *Backup) bool { return u.mayBuildOn(b) }); i >= 0 {
			neededBy[b.Name] = unreadable[i]
		}
		if u := neededBy[b.Name]; u != nil {
			neededBy[b.After] = u
		}
	}
	needed := func(b *Backup) bool { return neededBy[b.Name] != nil }
	if i := slices.IndexFunc(old, needed); i >= 0 {
		u := neededBy[old[i].Name]
		warning.Add(ctx, fmt.Sprintf("kept the old backups that %s may build on, until it is readable or deleted: %s", u.Name, u.Fault))
	}
	return slices.DeleteFunc(old, needed)
}

// checkAccess returns an error for the newest backup that this user is not permitted to read, if there is one.
func checkAccess(all []*Backup) error {
	for _, b := range slices.Backward(all) {
		if b.denied && b.unreadable() {
			return fmt.Errorf("cannot read backup %s: %s", b.Name, b.Fault)
		}
	}
	return nil
}

// accessAdvice says how to make the backups at a target readable.
func accessAdvice(at Target) string {
	if d, ok := at.(dir); ok && runtime.GOOS != "windows" {
		return fmt.Sprintf("work as its owner, or run `chown -R USER %s/` for the user that takes the backups", d.path(""))
	}
	return "give this user access to it"
}
