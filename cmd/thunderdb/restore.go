package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/backup"
	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/validate"
)

func newRestoreCommand() *cobra.Command {
	var at, prefix, cluster string
	var keys []string
	var overwrite, keepVersions, dryRun, yes bool
	cmd := &cobra.Command{
		Use:   "restore TARGET",
		Short: "Restore keys from a backup",
		Long: `Restore loads the newest backup at TARGET, or the newest that had completed by --at.
It writes only missing keys, so it can undo deletions or fill an empty cluster. With
--overwrite it also replaces existing values. It never deletes keys.

--key restores one key, and can be repeated. If the backup lacks a key, restore names
it, restores the others, and exits with 3. If it has a key in several databases,
--overwrite needs --db.

It verifies the backup and asks for confirmation before it writes anything.

` + targetHelp,
		Example: `  thunderdb restore /mnt/backups
  thunderdb restore /mnt/backups --key user/1 --overwrite --dry-run
  thunderdb restore s3://backups/thunderdb --prefix session/ --at 2026-12-19T14:00:00Z`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeFiles,
		RunE: func(cmd *cobra.Command, args []string) error {
			moment, err := parseMoment(at)
			if err != nil {
				return usageError{err}
			}
			if err := checkKeyFlag(cmd, keys); err != nil {
				return usageError{err}
			}
			from, c, err := openBackups(cmd, args[0])
			if err != nil {
				return err
			}
			defer c.Close()
			listed, err := backup.List(cmd.Context(), from)
			if len(listed) == 0 {
				if folder, ok := findBackupFolder(cmd.Context(), args[0], err); ok {
					return errors.New(folder.advice(cmd, args[0], map[string]string{"at": folder.name}))
				}
			}
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			var b *backup.Backup
			var all []*backup.Backup
			if backupName.MatchString(at) {
				b, all, err = findBackup(listed, cluster, at)
			} else {
				b, all, err = chooseBackup(cmd.Context(), c, listed, cluster, moment)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			remarks := leftOut(all, b, moment)
			if cluster == "" {
				remarks += originWarning(cmd.Context(), c, b)
			}
			earlier := all[:slices.Index(all, b)]
			b = narrow(cmd, b, keys)
			if db, selected := selectedDatabase(cmd); selected {
				remarks += fmt.Sprintf("Restoring only database %d, as %s says.\n", db, databaseSetting(cmd))
			}
			var found []client.KeyName
			has, err := withProgress(cmd, func(ctx context.Context) (has backup.Content, err error) {
				has, found, err = b.CheckKeys(ctx, prefix, max(maxPreviewed, len(keys)*namespace.Databases))
				return has, err
			})
			if errors.Is(err, backup.ErrDamaged) {
				return fmt.Errorf("%w\nNothing was restored. Find an intact backup with `thunderdb backups TARGET --verify` and select it with --at", err)
			}
			if err != nil {
				return err
			}
			if err := checkOneDatabaseEach(keys, found); err != nil && overwrite {
				return usageError{err}
			}
			missing := missingOf(keys, found)
			hasNothing := len(keys) > 0 && has.Records+has.Invalid == 0
			if len(missing) > 0 && !hasNothing {
				remarks += "warning: " + missing.Error() + "\n"
			}
			if has.Records == 0 {
				remarks += wildcardWarning(prefix) + emptyBackupWarning(listed, b)
			}
			count := func(other *backup.Backup) (backup.Content, error) {
				return narrow(cmd, other, missing).Check(cmd.Context(), prefix)
			}
			switch {
			case at != "":
			case len(keys) == 0:
				remarks += earlierBackupAdvice(earlier, has.Records, count)
			case int64(len(missing)) > has.Expired: // No backup brings back an expired key.
				remarks += earlierBackupAdvice(earlier, 0, count)
			}
			remarks += emptySelectionWarnings(cmd, b)
			mode := modeOf(overwrite, keepVersions)
			plan := describeRestore(b, has, describeSelection(prefix, keys, found), mode) + remarks
			if err := confirmRestore(cmd, plan, dryRun, yes || hasNothing); err != nil {
				return err
			}
			switch {
			case hasNothing:
			case dryRun:
				previewRestore(cmd, c, found, has.Records, mode)
				err = dryRestore(cmd, c, b, has, prefix)
			default:
				err = restore(cmd, c, b, has, prefix, mode)
			}
			if err == nil && len(missing) > 0 {
				return missing
			}
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&at, "at", "", "restore the newest backup completed by `TIME`, such as 2026-12-19T14:00:00Z, or the backup with this name (default: the newest)")
	f.StringVar(&prefix, "prefix", "", "restore only keys with this prefix")
	f.StringArrayVar(&keys, "key", nil, "restore only this `KEY`; repeat the flag for several")
	f.StringVar(&cluster, "cluster", "", "`ID` of the cluster whose backup to restore, if several share TARGET (default: this cluster)")
	f.BoolVar(&overwrite, "overwrite", false, "replace existing values")
	f.BoolVar(&keepVersions, "keep-versions", false, "preserve ETags and timestamps, except for keys deleted since the backup")
	f.BoolVar(&dryRun, "dry-run", false, "verify the backup, and list the first keys that would be restored or replaced, and what the cluster would reject")
	f.BoolVar(&yes, "yes", false, "skip the confirmation prompt")
	cmd.MarkFlagsMutuallyExclusive("overwrite", "keep-versions")
	scopeEnv(cmd, "key")
	return cmd
}

// narrow limits a backup to the given keys and to the database of --db, if there are any.
func narrow(cmd *cobra.Command, b *backup.Backup, keys []string) *backup.Backup {
	if len(keys) > 0 {
		b = b.OnlyKeys(keys...)
	}
	if db, selected := selectedDatabase(cmd); selected {
		return b.OnlyDatabase(db)
	}
	return b
}

func emptySelectionWarnings(cmd *cobra.Command, chosen *backup.Backup) string {
	text := emptyBoundWarning(cmd, "the backups of cluster "+chosen.ClusterID(), "cluster") +
		emptyBoundWarning(cmd, "the newest backup", "at")
	if cmd.Flag("key").Changed {
		return text
	}
	return text + emptyBoundWarning(cmd, "all keys of the backup", "prefix")
}

func modeOf(overwrite, keepVersions bool) backup.Mode {
	switch {
	case overwrite:
		return backup.Overwrite
	case keepVersions:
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

// leftOut explains why backups newer than the chosen one are skipped. It omits those that the user has excluded
// with --at.
func leftOut(all []*backup.Backup, chosen *backup.Backup, at time.Time) (text string) {
	for _, b := range all[slices.Index(all, chosen)+1:] {
		switch {
		case !at.IsZero() && b.Began.After(at):
		case b.Fault != "":
			text += fmt.Sprintf("Skipping newer backup %s: %s\n", b.Name, b.Fault)
		case b.Resumed() && at.IsZero():
			text += fmt.Sprintf("Skipping newer backup %s: %s\n", b.Name, resumedCaveat)
		case at.IsZero():
			text += fmt.Sprintf("Skipping newer backup %s: it is ahead of this machine's clock; select it with --at\n", b.Name)
		}
	}
	return text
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
