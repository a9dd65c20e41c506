package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/backup"
	"github.com/thunderdb/thunderdb/internal/store/validate"
)

// restoreFlags holds the flags of the restore command.
type restoreFlags struct {
	at, cluster             string
	keys, prefixes          []string
	overwrite, keepVersions bool
	dryRun, yes             bool
}

func newRestoreCommand() *cobra.Command {
	var flags restoreFlags
	cmd := &cobra.Command{
		Use:   "restore TARGET",
		Short: "Restore keys from a backup",
		Long: `Restore loads the newest backup at TARGET, or the newest that had completed by --at.
It writes only missing keys, so it can undo deletions or fill an empty cluster. With
--overwrite it also replaces existing values. It never deletes keys.

It covers all keys, unless you select some with --prefix or --key. Either can be
repeated. If one selects nothing, restore names it, restores the others, and exits
with 3. If the backup has a --key in several databases, --overwrite needs --db.

It verifies the backup and asks for confirmation before it writes anything.

` + targetHelp,
		Example: `  thunderdb restore /mnt/backups
  thunderdb restore /mnt/backups --key user/1 --overwrite --dry-run
  thunderdb restore s3://backups/thunderdb --prefix session/ \
      --at 2026-12-19T14:00:00Z`,
		ValidArgsFunction: completeFiles,
		RunE:              func(cmd *cobra.Command, args []string) error { return runRestore(cmd, args[0], &flags) },
	}
	f := cmd.Flags()
	f.StringVar(&flags.at, "at", "", "restore the newest backup completed by `TIME`, such as 2026-12-19T14:00:00Z, or the backup with this name (default: the newest)")
	f.StringArrayVar(&flags.prefixes, "prefix", nil, "restore only keys with this `PREFIX`; repeat the flag for several")
	f.StringArrayVar(&flags.keys, "key", nil, "restore only this `KEY`; repeat the flag for several")
	f.StringVar(&flags.cluster, "cluster", "", "`ID` of the cluster whose backup to restore, if several share TARGET (default: this cluster)")
	f.BoolVar(&flags.overwrite, "overwrite", false, "replace existing values")
	f.BoolVar(&flags.keepVersions, "keep-versions", false, "preserve ETags and timestamps, except for keys deleted since the backup")
	f.BoolVar(&flags.dryRun, "dry-run", false, "verify the backup, and list the first keys that would be restored or replaced, and what the cluster would reject")
	f.BoolVar(&flags.yes, "yes", false, "skip the confirmation prompt")
	cmd.MarkFlagsMutuallyExclusive("overwrite", "keep-versions")
	scopeEnv(cmd, "key")
	inAllDatabases(cmd, "restore only this database, 0 to 15 (default: all)")
	refuseEmpty(cmd, "restore all databases", dbFlag)
	refuseEmpty(cmd, "restore all keys", "prefix", "key")
	refuseEmpty(cmd, "restore this cluster's newest backup", "at", "cluster")
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(flags.keys) > 0 {
			ignoreEmpty(cmd, "prefix")
		}
		return cobra.ExactArgs(1)(cmd, args)
	}
	return cmd
}

func runRestore(cmd *cobra.Command, target string, flags *restoreFlags) error {
	moment, err := parseMoment(flags.at)
	if err != nil {
		return usageError{err}
	}
	if err := flags.checkSelection(cmd); err != nil {
		return usageError{err}
	}
	from, c, err := openBackups(cmd, target)
	if err != nil {
		return err
	}
	defer c.Close()
	listed, err := backup.List(cmd.Context(), from)
	if len(listed) == 0 {
		if folder, ok := findBackupFolder(cmd.Context(), target, err); ok {
			return errors.New(folder.advice(cmd, target, map[string]string{"at": folder.name}))
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", target, err)
	}
	plan := &restorePlan{restoreFlags: flags, cmd: cmd, client: c, listed: listed}
	if err := plan.choose(moment); err != nil {
		return fmt.Errorf("%s: %w", target, err)
	}
	if err := plan.verify(); err != nil {
		return err
	}
	plan.suggestEarlier()
	if err := confirmRestore(cmd, plan.describe(), flags.dryRun, flags.yes || plan.findsNothing()); err != nil {
		return err
	}
	return plan.execute()
}

// narrow limits a backup to the given keys and prefixes and to the database of --db, if there are any.
func narrow(cmd *cobra.Command, b *backup.Backup, keys, prefixes []string) *backup.Backup {
	if len(prefixes) > 0 {
		b = b.OnlyPrefixes(prefixes...)
	}
	if len(keys) > 0 {
		b = b.OnlyKeys(keys...)
	}
	if db, selected := selectedDatabase(cmd); selected {
		return b.OnlyDatabase(db)
	}
	return b
}

func (f *restoreFlags) mode() backup.Mode {
	switch {
	case f.overwrite:
		return backup.Overwrite
	case f.keepVersions:
		return backup.KeepVersions
	}
	return backup.Missing
}

// parseMoment returns the time of --at, or zero if it is empty or the name of a backup.
func parseMoment(text string) (time.Time, error) {
	if text == "" || backupName.MatchString(text) {
		return time.Time{}, nil
	}
	moment, err := validate.Timestamp(text)
	if err != nil {
		return moment, fmt.Errorf("--at %q: want a time with its zone, as in %s, or the name of a backup", text, time.Now().Format(time.RFC3339))
	}
	return moment, nil
}

const resumedCaveat = "this backup was resumed, and may contain parts of transactions unless the incremental backup after it is restored"

// describeRestore explains what a restore will do, for the confirmation prompt.
func describeRestore(b *backup.Backup, has backup.Content, which string, mode backup.Mode) string {
	others := "Existing keys are left unchanged."
	switch mode {
	case backup.Overwrite:
		others = "Existing values will be overwritten."
	case backup.KeepVersions:
		others += "\nRestored keys keep their versions, so the next backup will be full."
	}
	if b.Resumed() {
		others += "\nwarning: " + resumedCaveat
	}
	expired := ""
	if has.Expired > 0 {
		expired = fmt.Sprintf(" %s more have expired and will be skipped.", humanize.Comma(has.Expired))
	}
	if has.Invalid > 0 {
		expired += fmt.Sprintf(" %s more are invalid, and will be reported and skipped.", humanize.Comma(has.Invalid))
	}
	return fmt.Sprintf("Backup %s of cluster %s completed at %s.\nIt has %s%s to restore.%s\n%s\n",
		b.Name, b.Cluster, b.Ended.UTC().Format(time.RFC3339), recordsOf(has.Records), which, expired, others)
}

// leftOut names the incomplete backups that are newer than the chosen one, and fails on a complete one, which the user
// expects instead. It omits those that the user has excluded with --at.
func leftOut(all []*backup.Backup, chosen *backup.Backup, at time.Time) (text string, err error) {
	for _, b := range all[slices.Index(all, chosen)+1:] {
		if !at.IsZero() && (b.Began.After(at) || b.Ended.After(at)) {
			continue
		}
		if b.Unfinished() || b.Resumed() {
			text += fmt.Sprintf("Skipping newer backup %s: %s\n", b.Name, cmp.Or(b.Fault, resumedCaveat))
			continue
		}
		fault := cmp.Or(b.Fault, "it is ahead of this machine's clock, so only its name selects it")
		return "", fmt.Errorf("the newer backup %s cannot be chosen: %s\nNothing was restored. For an older backup, pass --at %s", b.Name, fault, chosen.Name)
	}
	return text, nil
}

// confirmRestore prints the plan, and asks for confirmation unless --dry-run or --yes was given.
func confirmRestore(cmd *cobra.Command, text string, dryRun, yes bool) error {
	out := cmd.ErrOrStderr()
	if !dryRun && !yes && isTerminal(cmd.InOrStdin()) {
		return ask(cmd, text, "restore")
	}
	if _, err := io.WriteString(out, fit(out, text)); err != nil || dryRun || yes {
		return err
	}
	return usageError{errors.New("nothing was restored: no terminal for the confirmation prompt; pass --yes")}
}
