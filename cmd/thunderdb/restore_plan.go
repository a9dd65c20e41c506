package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/backup"
	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

// restorePlan is what a restore finds out before it writes. runRestore calls its steps in the order of this file.
type restorePlan struct {
	*restoreFlags
	cmd     *cobra.Command
	client  *client.Client
	listed  []*backup.Backup // all backups at the target
	remarks string           // the lines that follow the description

	// choose sets these.
	chosen  *backup.Backup // limited to --key, --prefix and --db
	earlier []*backup.Backup

	// verify sets these.
	content backup.Content
	found   []client.KeyName // the first keys to restore
	missing []string         // the keys of --key that the backup lacks
	lack    error            // what the user has asked for in vain, or nil
}

// choose selects the backup. moment is the time of --at, or zero.
func (p *restorePlan) choose(moment time.Time) error {
	chosen, candidates, err := p.lookUp(moment)
	if err != nil {
		return err
	}
	if p.remarks, err = leftOut(candidates, chosen, moment); err != nil {
		return err
	}
	if p.cluster == "" {
		p.remarks += originWarning(p.cmd.Context(), p.client, chosen)
	}
	p.earlier = candidates[:slices.Index(candidates, chosen)]
	p.chosen = narrow(p.cmd, chosen, p.keys, p.prefixes)
	if db, selected := selectedDatabase(p.cmd); selected {
		p.remarks += fmt.Sprintf("Restoring only database %d, as %s says.\n", db, databaseSetting(p.cmd))
	}
	return nil
}

func (p *restorePlan) lookUp(moment time.Time) (chosen *backup.Backup, candidates []*backup.Backup, err error) {
	if backupName.MatchString(p.at) {
		return findBackup(p.listed, p.cluster, p.at)
	}
	return chooseBackup(p.cmd.Context(), p.client, p.listed, p.cluster, moment)
}

// verify reads the chosen backup. It fails if that is damaged, or if --overwrite is ambiguous.
func (p *restorePlan) verify() (err error) {
	maxFound := max(maxPreviewed, len(p.keys)*namespace.Databases)
	p.content, err = withProgress(p.cmd, func(ctx context.Context) (content backup.Content, err error) {
		content, p.found, err = p.chosen.CheckKeys(ctx, "", maxFound)
		return content, err
	})
	if errors.Is(err, backup.ErrDamaged) {
		return fmt.Errorf("%w\nNothing was restored. Find an intact backup with `thunderdb backups TARGET --verify` and select it with --at", err)
	}
	if err != nil {
		return err
	}
	if err := checkOneDatabaseEach(p.keys, p.found); err != nil && p.overwrite {
		return usageError{err}
	}
	p.missing = missingOf(p.keys, p.found)
	p.lack = p.checkContent()
	return nil
}

// checkContent returns an error if the backup lacks a key or prefix that the user has selected, or if it is empty
// although the user has not chosen it from the others.
func (p *restorePlan) checkContent() error {
	isEmpty := p.content.Records+p.content.Invalid+p.content.Expired == 0
	switch unmatched := p.chosen.UnmatchedPrefixes(); {
	case len(p.missing) > 0:
		return notInBackup{"key", p.missing}
	case len(unmatched) > 0:
		return notInBackup{"prefix", unmatched}
	case !isEmpty || p.at != "":
		return nil
	case p.cluster != "":
		return checkNoOtherHasRecords(p.earlier, p.chosen)
	}
	return checkNoOtherHasRecords(p.listed, p.chosen)
}

// findsNothing reports whether the restore fails without having anything to write.
func (p *restorePlan) findsNothing() bool {
	return p.lack != nil && p.content.Records+p.content.Invalid == 0
}

// suggestEarlier may read earlier backups to suggest one.
func (p *restorePlan) suggestEarlier() {
	if p.at != "" {
		return
	}
	count := func(other *backup.Backup) (backup.Content, error) {
		return narrow(p.cmd, other, p.missing, p.prefixes).Check(p.cmd.Context(), "")
	}
	switch {
	case len(p.keys) == 0:
		p.remarks += earlierBackupAdvice(p.earlier, p.content.Records, count)
	case int64(len(p.missing)) > p.content.Expired: // No backup brings back an expired key.
		p.remarks += earlierBackupAdvice(p.earlier, 0, count)
	}
}

// describe returns the text of the confirmation prompt.
func (p *restorePlan) describe() string {
	selection := describeSelection(p.prefixes, p.keys, p.found)
	text := describeRestore(p.chosen, p.content, selection, p.mode()) + p.remarks
	if p.lack != nil && !p.findsNothing() {
		text += "warning: " + p.lack.Error() + "\n"
	}
	return text
}

// execute performs the restore or its dry run. If that succeeds, the error says what the backup lacks, if anything.
func (p *restorePlan) execute() (err error) {
	if p.findsNothing() {
		return p.lack
	}
	if p.dryRun {
		previewErr := previewRestore(p.cmd, p.client, p.found, p.content.Records, p.mode())
		err = cmp.Or(dryRestore(p.cmd, p.client, p.chosen, p.content), previewErr)
	} else {
		err = restore(p.cmd, p.client, p.chosen, p.content, p.mode())
	}
	return cmp.Or(err, p.lack)
}
