package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/backup"
)

func newBackupsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:        "backups TARGET",
		SuggestFor: []string{"verify"},
		Short:      "List or verify the backups in a directory or S3",
		Long: `Backups lists the backups at TARGET, oldest first, from their manifests. With --verify
it also reads every file and checks its checksum. It needs no running cluster.
It records any damage at TARGET, so that the next backup is a full one. The list
shows that record until --verify finds the backup repaired.

` + targetHelp,
		Example: `  thunderdb backups /mnt/backups
  thunderdb backups s3://backups/thunderdb --verify`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeFiles,
	}
	asJSON := addOutput(cmd)
	verify := cmd.Flags().Bool("verify", false, "verify all checksums; exit with 1 if a backup is damaged or there are no backups")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		at, err := backup.Open(args[0])
		if err != nil {
			return usageError{err}
		}
		list := backup.List
		if *verify {
			list = backup.Verify
		}
		all, err := withProgress(cmd, func(ctx context.Context) ([]*backup.Backup, error) { return list(ctx, at) })
		if len(all) == 0 {
			if folder, ok := findBackupFolder(cmd.Context(), args[0], err); ok {
				return errors.New(folder.advice(cmd, args[0], nil))
			}
		}
		if err != nil {
			return err
		}
		if asJSON() {
			err = writeJSON(cmd.OutOrStdout(), all)
		} else {
			err = table(cmd.OutOrStdout(), backupRows(all))
		}
		if err != nil || !*verify {
			return err
		}
		return reportVerification(cmd, args[0], all)
	}
	return cmd
}

func backupRows(all []*backup.Backup) [][]string {
	rows := [][]string{{"NAME", "COMPLETED", "RECORDS", "BYTES", "CLUSTER", "TYPE"}}
	for _, b := range all {
		row := []string{b.Name, b.Ended.UTC().Format(time.RFC3339), humanize.Comma(b.Records()), bytesOf(b.Size()), b.ClusterID(), backupType(b)}
		if b.Damage != "" {
			row[len(row)-1] += "; " + b.Damage
		}
		if b.Fault != "" {
			row = []string{b.Name, "-", "-", "-", dash(b.ClusterID()), b.Fault}
		}
		rows = append(rows, row)
	}
	return rows
}

// reportVerification sums up --verify. Unfinished backups do not count: one may be in progress.
func reportVerification(cmd *cobra.Command, target string, all []*backup.Backup) error {
	var intact, damaged int
	for _, b := range all {
		if b.Invalid > 0 {
			cmd.PrintErrf("backup %s has %s; a restore loads all others\n", b.Name, english.Plural(int(b.Invalid), "invalid record", ""))
		}
		if b.Fault == "" && b.Invalid == 0 {
			intact++
		} else if !b.Unfinished() {
			damaged++
		}
	}
	total := english.Plural(intact+damaged, "backup", "")
	switch {
	case damaged > 0:
		return fmt.Errorf("%d of %s in %s failed verification", damaged, total, target)
	case intact == 0:
		return fmt.Errorf("%s contains no complete backups", target)
	}
	cmd.PrintErrln("verified", total)
	return nil
}
