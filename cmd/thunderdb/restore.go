package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/backup"
	"github.com/thunderdb/thunderdb/client"
)

func newRestoreCommand() *cobra.Command {
	var at, prefix string
	var overwrite, keepVersions, dryRun, yes bool
	cmd := &cobra.Command{
		Use:   "restore TARGET",
		Short: "Give the cluster back what a backup has",
		Long: `Restore stores again what the newest backup at TARGET has, or the newest that was
complete at the moment --at. Keys that have a value now stay as they are, so it brings
back what was deleted, and fills an empty cluster. With --overwrite they get the value of
the backup. It deletes nothing.

It reads the whole backup first, says what it will do, and asks; --yes does not ask.

` + targetHelp,
		Example: `  thunderdb restore /mnt/backups
  thunderdb restore s3://backups/thunderdb --prefix session/ --at 2026-12-19T14:00:00Z`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeFiles,
		RunE: func(cmd *cobra.Command, args []string) error {
			moment, err := parseMoment(at)
			if err != nil {
				return usageError{err}
			}
			from, c, err := openBackups(cmd, args[0])
			if err != nil {
				return err
			}
			defer c.Close()
			all, err := backup.List(cmd.Context(), from)
			if err != nil {
				return err
			}
			b, err := backup.Choose(all, moment)
			if err != nil {
				return err
			}
			has, err := b.Check(cmd.Context(), prefix)
			if errors.Is(err, backup.ErrDamaged) {
				return fmt.Errorf("%w\nNothing was restored. An older backup may do: thunderdb backups lists them, and --at chooses", err)
			}
			if err != nil {
				return err
			}
			mode := modeOf(overwrite, keepVersions)
			if err := confirmRestore(cmd, describeRestore(b, has, prefix, mode)+leftOut(all, b, moment), dryRun, yes); err != nil || dryRun {
				return err
			}
			return restore(cmd, c, b, has, prefix, mode)
		},
	}
	f := cmd.Flags()
	f.StringVar(&at, "at", "", "restore what there was at this `TIME`, as in 2026-12-19T14:00:00Z (default: the newest)")
	f.StringVar(&prefix, "prefix", "", "only keys that begin so")
	f.BoolVar(&overwrite, "overwrite", false, "replace the values that keys have now")
	f.BoolVar(&keepVersions, "keep-versions", false, "keep the ETags and times of values, but of those that were deleted since")
	f.BoolVar(&dryRun, "dry-run", false, "check the backup, say what would be done, and do nothing")
	f.BoolVar(&yes, "yes", false, "do not ask, for scripts")
	cmd.MarkFlagsMutuallyExclusive("overwrite", "keep-versions")
	return cmd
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

// parseMoment returns the time of --at, zero where there is none.
func parseMoment(text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	moment, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return moment, fmt.Errorf("--at %q: want a time with its zone, as in %s", text, time.Now().Format(time.RFC3339))
	}
	return moment, nil
}

// describeRestore says in words what a restore will do.
func describeRestore(b *backup.Backup, has backup.Content, prefix string, mode backup.Mode) string {
	which, others := "", "Keys that have a value now stay as they are."
	if prefix != "" {
		which = fmt.Sprintf(" whose keys begin with %q", prefix)
	}
	switch mode {
	case backup.Overwrite:
		others = "They replace the values that their keys have now."
	case backup.KeepVersions:
		others += "\nThe others keep their versions, so backups of changes miss them: run `thunderdb backup --whole` afterwards."
	}
	expired := ""
	if has.Expired > 0 {
		expired = fmt.Sprintf(" %s more have expired since, and are left out.", humanize.Comma(has.Expired))
	}
	return fmt.Sprintf("Backup %s of cluster %s was complete at %s.\nIt has %s%s to restore.%s\n%s\n",
		b.Name, b.Cluster, b.Ended.UTC().Format(time.RFC3339), recordsOf(has.Records), which, expired, others)
}

// leftOut says why newer backups than the chosen one are not restored, as far as nobody has asked for
// that by --at.
func leftOut(all []*backup.Backup, chosen *backup.Backup, at time.Time) (text string) {
	for _, b := range all[slices.Index(all, chosen)+1:] {
		switch {
		case !at.IsZero() && b.Began.After(at):
		case b.Fault != "":
			text += fmt.Sprintf("Newer, but left out: %s: %s\n", b.Name, b.Fault)
		case at.IsZero():
			text += fmt.Sprintf("Newer, but left out: %s: it is ahead of this machine's clock; --at chooses it\n", b.Name)
		}
	}
	return text
}

// confirmRestore shows what will be done, and asks whether to go on.
func confirmRestore(cmd *cobra.Command, text string, dryRun, yes bool) error {
	out := cmd.ErrOrStderr()
	if !dryRun && !yes && isTerminal(cmd.InOrStdin()) {
		return ask(cmd, text, "restore")
	}
	if _, err := io.WriteString(out, fit(out, text)); err != nil || dryRun || yes {
		return err
	}
	return usageError{errors.New("nothing was done, for there is no terminal to ask on: give --yes as well")}
}

// restore restores, showing what fails and the progress.
func restore(cmd *cobra.Command, c *client.Client, b *backup.Backup, has backup.Content, prefix string, mode backup.Mode) error {
	began := time.Now()
	bar := newProgress(cmd.ErrOrStderr(), max(1, has.Records))
	told := "" // what all records have in common, such as a full store, is said once
	totals, err := b.Restore(cmd.Context(), c, prefix, mode, func(l client.BulkLine) {
		switch l.Error {
		case "":
			bar.update(l.Stored+l.Existing+l.Failed, l.Stored, l.Failed)
		case told:
		default:
			bar.message(l.Error)
			told = l.Error
		}
	})
	bar.finish()
	if err != nil && totals.Read == 0 {
		return err // it has not begun
	}
	_, printErr := fmt.Fprintf(cmd.OutOrStdout(), "%s restored, %s left as they are, %s failed in %.2f s\n",
		humanize.Comma(totals.Stored), humanize.Comma(totals.Existing), humanize.Comma(totals.Failed), time.Since(began).Seconds())
	if err == nil && totals.Failed > 0 {
		err = fmt.Errorf("%d of %d records were not restored: try again", totals.Failed, totals.Read)
	}
	return errors.Join(err, printErr)
}
