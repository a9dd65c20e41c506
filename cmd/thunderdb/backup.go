package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/backup"
	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/warning"
)

// targetHelp explains the TARGET argument in the help of the backup commands.
const targetHelp = `TARGET is a directory or s3://BUCKET/PREFIX. For S3, set AWS_ACCESS_KEY_ID,
AWS_SECRET_ACCESS_KEY and AWS_REGION, and AWS_ENDPOINT_URL for compatible services
such as MinIO.`

func newBackupCommand() *cobra.Command {
	var whole bool
	var keep time.Duration
	cmd := &cobra.Command{
		Use:        "backup TARGET",
		SuggestFor: []string{"save", "snapshot"},
		Short:      "Back up a running cluster to a directory or S3",
		Long: `Backup takes an incremental backup if TARGET has a recent, intact backup of this
cluster, and a full backup otherwise. It includes every write that was acknowledged
before it started, in all databases. See also thunderdb backups and thunderdb restore.

` + targetHelp,
		Example: `  thunderdb backup /mnt/backups
  thunderdb backup s3://backups/thunderdb --keep 7d`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeFiles,
		RunE: func(cmd *cobra.Command, args []string) error {
			if keep < 0 {
				return usageError{fmt.Errorf("--keep %s: want a duration, or 0 to keep all backups", keep)}
			}
			to, c, err := openBackups(cmd, args[0])
			if err != nil {
				return err
			}
			defer c.Close()
			cleanUpOnSignals(cmd)
			began := time.Now()
			b, err := withProgress(cmd, func(ctx context.Context) (*backup.Backup, error) { return backup.Save(ctx, c, to, whole) })
			if err != nil {
				return err
			}
			if b.Fallback != "" {
				cmd.PrintErrln("warning: took a full backup because", b.Fallback)
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s: %s, %s in %s, %.2f s\n",
				b.Name, backupType(b), recordsOf(b.Records()), bytesOf(b.Size()), time.Since(began).Seconds())
			if err != nil || keep == 0 {
				return err
			}
			var kept warning.List // why old backups remain
			removed, err := withProgress(cmd, func(ctx context.Context) ([]string, error) { return b.Prune(kept.Attach(ctx), keep) })
			if len(removed) > 0 {
				cmd.PrintErrln("removed", strings.Join(removed, ", "))
			}
			for _, reason := range kept.All() {
				err = errors.Join(err, errors.New(reason))
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&whole, "whole", false, "take a full backup even if an incremental one is possible")
	cmd.Flags().Var((*duration)(&keep), "keep", "retention period: afterwards, remove this cluster's older backups unless a retained one depends on them; 0 keeps all")
	return cmd
}

func recordsOf(n int64) string {
	return humanize.Comma(n) + " " + english.PluralWord(int(n), "record", "")
}

// openBackups opens a backup target, and returns it with a client for the cluster.
func openBackups(cmd *cobra.Command, target string) (backup.Target, *client.Client, error) {
	at, err := backup.Open(target)
	if err != nil {
		return nil, nil, usageError{err}
	}
	c, err := newClusterClient(cmd, client.Options{})
	return at, c, err
}

func backupType(b *backup.Backup) string {
	if b.Resumed() {
		return "full, resumed"
	}
	if b.After == "" {
		return "full"
	}
	return "incremental since " + b.After
}
