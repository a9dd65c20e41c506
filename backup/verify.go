package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/progress"
)

// minDisorder is the fewest misplaced records that are blamed on the manifest.
const minDisorder = 8

// Verify is like List, but also reads every data file once, checks its checksum and parses its
// records. It sets the Fault of each backup that fails, and of the backups that depend on it. Invalid
// records do not make a backup fail; they are counted in Invalid.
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
		alone := &Backup{Name: b.Name, Manifest: b.Manifest, target: b.target}
		if has, err := alone.Check(ctx, ""); err != nil {
			b.Fault = err.Error()
		} else if n := int64(len(alone.surveyed().misplaced)); n >= minDisorder && n > b.Records()/2 {
			b.Fault = "the records are not sorted by the partitions that the manifest states"
		} else {
			b.Invalid = has.Invalid
		}
	}
	return all, ctx.Err()
}

// readFile returns the compressed content of a data file, or ErrDamaged if its checksum is wrong.
func (b *Backup) readFile(ctx context.Context, f *File) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	data, err := b.target.Get(ctx, b.Name+"/"+f.Name)
	if sum := sha256.Sum256(data); err == nil && hex.EncodeToString(sum[:]) != f.SHA256 {
		err = fmt.Errorf("%w: checksum mismatch (%d bytes read, %d written)", ErrDamaged, len(data), f.Bytes)
	}
	if err != nil {
		return nil, fmt.Errorf("backup %s, file %s: %w", b.Name, f.Name, err)
	}
	progress.Of(ctx).Add(f.Bytes)
	return data, nil
}
