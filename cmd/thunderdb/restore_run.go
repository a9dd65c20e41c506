package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/backup"
	"github.com/thunderdb/thunderdb/client"
)

// maxListedFailures keeps a full store from printing every key of a backup. Oversized values are
// always listed, because running the restore again does not help them.
const maxListedFailures = 20

// restoreReport shows the progress and the failures of a restore.
type restoreReport struct {
	bar              *progress
	tooLarge, others int64
}

func (r *restoreReport) show(event client.BulkLine) {
	switch {
	case event.Error == "":
		r.bar.update(event.Stored+event.Existing+event.Failed, event.Stored, event.Failed)
	case event.TooLarge:
		r.tooLarge++
		r.bar.message(event.Error)
	default:
		r.others++
		if r.others <= maxListedFailures {
			r.bar.message(event.Error)
		}
	}
}

func (r *restoreReport) finish() {
	r.bar.finish()
	if r.others > maxListedFailures {
		r.bar.message(fmt.Sprintf("%d more failures are not listed", r.others-maxListedFailures))
	}
}

// advise adds the remedy for oversized values to err.
func (r *restoreReport) advise(err error) error {
	if r.tooLarge == 0 {
		return err
	}
	return fmt.Errorf("%w; for those above the value limit (%d), start all nodes with a larger --max-value or more memory", err, r.tooLarge)
}

// restore writes a backup's records to the cluster, and prints the progress, failures and totals.
func restore(cmd *cobra.Command, c *client.Client, b *backup.Backup, has backup.Content, mode backup.Mode) error {
	began := time.Now()
	report := restoreReport{bar: newProgress(cmd.ErrOrStderr(), max(1, has.Records))}
	totals, err := b.Restore(cmd.Context(), c, "", mode, report.show)
	report.finish()
	if err != nil && totals.Read == 0 {
		return err // Nothing was read, so there are no totals to print.
	}
	_, printErr := fmt.Fprintf(cmd.OutOrStdout(), "%s restored, %s left unchanged, %s failed in %.2f s\n",
		humanize.Comma(totals.Stored), humanize.Comma(totals.Existing), humanize.Comma(totals.Failed), time.Since(began).Seconds())
	if err == nil && totals.Failed > 0 {
		err = fmt.Errorf("%d of %d records were not restored", totals.Failed, totals.Read)
		if totals.Failed > has.Invalid+report.tooLarge {
			err = fmt.Errorf("%w: try again", err)
		}
		err = report.advise(err)
	}
	return errors.Join(err, printErr)
}

// dryRestore lists the records that the cluster would reject.
func dryRestore(cmd *cobra.Command, c *client.Client, b *backup.Backup, has backup.Content) error {
	report := restoreReport{bar: newProgress(cmd.ErrOrStderr(), max(1, has.Records))}
	totals, err := b.DryRun(cmd.Context(), c, "", report.show)
	report.finish()
	switch {
	case err != nil:
		return report.advise(fmt.Errorf("check the cluster's limits: %w", err))
	case totals.Failed > 0:
		return report.advise(fmt.Errorf("%d of %d records cannot be restored", totals.Failed, totals.Read))
	}
	return nil
}
