package backup

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/network/backupproto"
)

// A backup leaves a receipt in the cluster for the files that it has. An export builds on those files only if the
// cluster still has that receipt; see package lineage.

// receiptID identifies the backup with its present files. It is derived, because a manifest admits no new member.
func (b *Backup) receiptID() uint64 {
	sum := sha256.New()
	fmt.Fprintln(sum, b.Began.UnixMilli(), b.After)
	for _, f := range b.Files {
		fmt.Fprintln(sum, f.SHA256)
	}
	return binary.BigEndian.Uint64(sum.Sum(nil))
}

// continuing returns the exchange for an export that builds on the files of base, which may be nil.
func continuing(base *Backup) *backupproto.Exchange {
	if base == nil {
		return &backupproto.Exchange{Request: backupproto.ReceiptRequest{Action: backupproto.Start}}
	}
	return &backupproto.Exchange{Request: backupproto.ReceiptRequest{Action: backupproto.Continue, ID: base.receiptID()}}
}

// saveReceipt saves the receipt for a backup's files, of which the last came from the export with the ticket.
func (s *saver) saveReceipt(ctx context.Context, b *Backup, ticket string) error {
	if ticket == "" { // A proxy has removed the header.
		return nil
	}
	save := backupproto.ReceiptRequest{Action: backupproto.Save, ID: b.receiptID(), Ticket: ticket}
	return s.probe(backupproto.With(ctx, &backupproto.Exchange{Request: save}), b)
}

// noReceiptName is a file that says why the cluster did not store a backup's receipt.
const noReceiptName = "NO_RECEIPT"

// noteMissingReceipt records why the next backup will be full. The cause may have passed by then.
func (b *Backup) noteMissingReceipt(ctx context.Context, cause error) {
	text := cause.Error()
	if errors.Is(cause, client.ErrFull) {
		text = "a store was out of space"
	}
	_ = b.put(ctx, noReceiptName, []byte(text)) // The backup is complete without it.
}

// vouchFor saves a receipt for a checkpoint of 0.7.0, so that it resumes under the checks of that release.
func (s *saver) vouchFor(ctx context.Context, b *Backup) {
	proof := continuing(nil)
	if s.probe(backupproto.With(ctx, proof), b) == nil {
		_ = s.saveReceipt(ctx, b, proof.Ticket) // Without it, the backup starts again.
	}
}

// checkBase returns client.ErrSince if no export can build on a backup's files.
func (s *saver) checkBase(ctx context.Context, base *Backup) error {
	return s.probe(backupproto.With(ctx, continuing(base)), base)
}

// explainRefusal returns the [Backup.Fallback] for a base that the cluster has refused.
func (s *saver) explainRefusal(ctx context.Context, base *Backup) string {
	if errors.Is(s.probe(ctx, base), client.ErrSince) {
		return "tombstones since the previous one may have been purged (they are kept for up to 4 hours, space permitting), " +
			"or the cluster was flushed or recovered"
	}
	if cause, err := s.to.Get(ctx, base.Name+"/"+noReceiptName); err == nil {
		return fmt.Sprintf("the cluster could not record the previous one: %.300q", cause)
	}
	return "the cluster cannot confirm that its data continues from the previous one, " +
		"as after a return to snapshots, a restore with --keep-versions, or an upgrade from 0.7.0 or earlier"
}
