package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/internal/base/progress"
)

// minDisorder is the fewest misplaced records that are blamed on the manifest.
const minDisorder = 8

// Verify is like List, but also reads every data file once, checks its checksum and parses its
// records. It sets the Fault of each backup that fails, and of the backups that depend on it. Invalid
// records do not make a backup fail; they are counted in Invalid.
//
// Verify records damage at the target if it may write there, so that the next backup is a full one. It removes that
// record from a backup that has been repaired.
func Verify(ctx context.Context, at Target) ([]*Backup, error) {
	all, err := List(ctx, at)
	if err != nil {
		return nil, err
	}
	readable := slices.DeleteFunc(slices.Clone(all), func(b *Backup) bool { return b.Fault != "" })
	defer progress.Of(ctx).Start(stepVerify, 0, sizeOf(readable))()
	for _, b := range all { // bases come first
		if b.after != nil && b.after.Fault != "" {
			b.Fault = brokenBase(b.After)
		}
		if b.Fault != "" {
			continue
		}
		if err := b.verifyOwnFiles(ctx); err != nil {
			b.Fault = err.Error()
		}
	}
	describeMarks(all)
	return all, ctx.Err()
}

var errDisorder = errors.New("the records are not sorted by the partitions that the manifest states")

// verifyOwnFiles reads a backup without its bases, and sets Invalid.
func (b *Backup) verifyOwnFiles(ctx context.Context) error {
	alone := &Backup{Name: b.Name, Manifest: b.Manifest, target: b.target}
	has, err := alone.Check(ctx, "")
	if err != nil {
		return err
	}
	if n := int64(len(alone.surveyed().misplaced)); n >= minDisorder && n > b.Records()/2 {
		b.markDamaged(ctx, errDisorder)
		return errDisorder
	}
	b.Invalid = has.Invalid
	b.unmark(ctx)
	return nil
}

// readFile returns the compressed content of a data file, or ErrDamaged if its checksum is wrong. It marks the
// backup as damaged then, and if the disk cannot read the file twice in a row.
func (b *Backup) readFile(ctx context.Context, f *File) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	name := b.Name + "/" + f.Name
	data, err := b.target.Get(ctx, name)
	if oserr.UnreadableData(err) {
		data, err = b.target.Get(ctx, name)
	}
	if sum := sha256.Sum256(data); err == nil && hex.EncodeToString(sum[:]) != f.SHA256 {
		err = fmt.Errorf("%w: checksum mismatch (%d bytes read, %d written)", ErrDamaged, len(data), f.Bytes)
	}
	if err == nil {
		progress.Of(ctx).Add(f.Bytes)
		return data, nil
	}
	err = fmt.Errorf("backup %s, file %s: %w", b.Name, f.Name, err)
	if provesDamage(err) {
		b.markDamaged(ctx, err)
	}
	return nil, err
}
