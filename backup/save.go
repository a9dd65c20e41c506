package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

const (
	// fileSize is about how many bytes of records a file has before it is packed.
	fileSize = 8 << 20
	// window is how far back zstd looks. Whoever reads a backup of many parts needs that much for each.
	window = 1 << 20
	// writtenAtOnce is how many files are written at once.
	writtenAtOnce = 2
	// A backup has all records where the last such one is older than wholeEvery, or has maxChanges
	// after it: they are read together.
	wholeEvery = 24 * time.Hour
	maxChanges = 24
)

// Save backs up a cluster. The backup is incremental if the cluster has a recent chain at the
// target and all of that chain's checksums match. Otherwise, or if whole is set, it is a full
// backup. Unless whole is set, Save refuses a target that holds only other clusters' backups.
func Save(ctx context.Context, db *client.Client, to Target, whole bool) (*Backup, error) {
	ring, err := db.Ring(ctx)
	if err != nil {
		return nil, err
	}
	var base *Backup
	if !whole {
		if base, err = last(ctx, to, ring); err != nil {
			return nil, err
		}
	}
	var fallback string
	if base != nil && base.goesOn(ring) {
		if damage := base.verifyChecksums(ctx); damage != nil {
			fallback = "the previous one failed verification: " + damage.Error()
		} else if b, err := save(ctx, db, to, ring, base); err == nil || !deletionsPurged(ctx, db, base, err) {
			return b, err
		} else {
			fallback = "tombstones since the previous one may have been purged (they are kept for up to 4 hours, space permitting)"
		}
	}
	b, err := save(ctx, db, to, ring, nil)
	if err == nil {
		b.Fallback = fallback
	}
	return b, err
}

// deletionsPurged reports whether an incremental backup failed because tombstones are gone. If they
// were purged during the export, the node could only break the stream, so it is asked again.
func deletionsPurged(ctx context.Context, db *client.Client, base *Backup, failure error) bool {
	return errors.Is(failure, client.ErrSince) ||
		errors.Is(db.Changes(ctx, base.Began, func(time.Time, io.Reader) error { return errProbed }), client.ErrSince)
}

// errProbed ends an export of which only the status was needed.
var errProbed = errors.New("export not needed")

// last returns the cluster's newest usable backup at a target, or nil. It fails if the target holds
// only other clusters' backups: a cluster that lost all its data restarts with a new ID, and a
// backup of the empty cluster must not take precedence over the one to restore.
func last(ctx context.Context, at Target, ring *client.Ring) (*Backup, error) {
	all, err := List(ctx, at)
	if err != nil {
		return nil, err
	}
	if ids := Clusters(all); len(ids) > 0 && !slices.Contains(ids, founded(ring.Cluster)) {
		return nil, fmt.Errorf("the target holds backups of another cluster (%s) and none of this one: if that cluster was lost, "+
			"restore it first. Then run `thunderdb backup TARGET --whole` to start this cluster's backups", strings.Join(ids, ", "))
	}
	return latest(OfCluster(all, ring.Cluster)), nil
}

// latest returns the newest backup without a Fault, or nil.
func latest(all []*Backup) *Backup {
	for _, b := range slices.Backward(all) {
		if b.Fault == "" && time.Until(b.Ended) <= maxAhead {
			return b
		}
	}
	return nil
}

// goesOn reports whether the changes since this backup may be the next one.
func (b *Backup) goesOn(ring *client.Ring) bool {
	chain := b.chain()
	whole := chain[len(chain)-1]
	return b.Cluster == ring.Cluster && b.Partitions == ring.Partitions && len(chain) <= maxChanges && time.Since(whole.Began) < wholeEvery
}

// saveAttempts is how often a backup starts if its snapshot keeps getting lost.
const saveAttempts = 4

// save is saveOnce, repeated after a lost snapshot.
func save(ctx context.Context, db *client.Client, to Target, ring *client.Ring, before *Backup) (b *Backup, err error) {
	for range saveAttempts {
		if b, err = saveOnce(ctx, db, to, ring, before); !errors.Is(err, client.ErrSnapshotLost) {
			break
		}
	}
	return b, err
}

// saveOnce makes a backup of the changes since one before, or of all where that is nil. Where it fails
// it leaves nothing, if it can: a full disk would stay full.
func saveOnce(ctx context.Context, db *client.Client, to Target, ring *client.Ring, before *Backup) (*Backup, error) {
	b := &Backup{Manifest: Manifest{Format: format, Cluster: ring.Cluster, Partitions: ring.Partitions}, target: to, after: before}
	since := time.Time{}
	if before != nil {
		b.After, since = before.Name, before.Began
		if named, _ := parseName(before.Name); named.Before(since) {
			since = named // a corrupted time in the manifest must not hide changes
		}
	}
	var failed error
	err := db.Changes(ctx, since, func(began time.Time, records io.Reader) error {
		started := time.Now()
		b.Name, b.Began = nameOf(began), began
		b.Files, failed = writeFiles(ctx, to, b.Name, records)
		// To the second, and not before: people give this time to --at.
		b.Ended = began.Add(time.Since(started) + time.Second).Truncate(time.Second)
		return failed
	})
	if failed != nil {
		err = failed // without the node's address: it may be about the target
	}
	if err == nil {
		err = b.writeManifest(ctx)
	}
	if err != nil {
		if b.Name != "" {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timelimit.Of(discardTimeout))
			defer cancel()
			_ = b.remove(ctx) // what stays is known as unfinished
		}
		return nil, fmt.Errorf("back up: %w", err)
	}
	return b, nil
}

// discardTimeout is how long a backup that has failed is being removed.
const discardTimeout = 10 * time.Second

// nameOf returns the name of a backup that began at a moment, which clocks of clusters tell to the
// millisecond. The digits behind that are drawn: two may begin at once.
func nameOf(began time.Time) string {
	return began.Add(time.Duration(rand.IntN(1000)) * time.Microsecond).UTC().Format(nameFormat)
}

func (b *Backup) writeManifest(ctx context.Context) error {
	text, err := json.MarshalIndent(&b.Manifest, "", " ")
	if err != nil {
		return err
	}
	return b.target.Put(ctx, b.Name+"/"+manifestName, append(text, '\n'))
}

// remove removes a backup, its manifest first: without that, one that is half removed is known as
// such.
func (b *Backup) remove(ctx context.Context) error {
	if d, ok := b.target.(dir); ok && d.isLink(b.Name) {
		return d.Remove(ctx, b.Name) // only the link: the files are outside the target
	}
	if err := b.target.Remove(ctx, b.Name+"/"+manifestName); err != nil {
		return err
	}
	return b.target.Remove(ctx, b.Name)
}

// writeFiles writes records, a line each, to files in a folder.
func writeFiles(ctx context.Context, to Target, folder string, records io.Reader) ([]File, error) {
	pack, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window))
	if err != nil {
		return nil, err
	}
	writing, ctx := errgroup.WithContext(ctx)
	writing.SetLimit(writtenAtOnce) // each is in memory
	var files []File
	lines := bufio.NewReaderSize(records, 64<<10)
	for more := true; more && ctx.Err() == nil; {
		var packed bytes.Buffer
		var count int64
		pack.Reset(&packed)
		parts := partCounter{to: pack}
		count, more, err = copyLines(&parts, lines, fileSize)
		if err = errors.Join(err, pack.Close()); err != nil {
			break
		}
		if count == 0 {
			continue
		}
		sum := sha256.Sum256(packed.Bytes())
		f := File{
			Name: fileName(len(files) + 1), Records: count - parts.continued,
			Bytes: int64(packed.Len()), SHA256: hex.EncodeToString(sum[:]),
		}
		files = append(files, f)
		writing.Go(func() error { return to.Put(ctx, folder+"/"+f.Name, packed.Bytes()) })
	}
	err = cmp.Or(err, ctx.Err()) // cancelled between two files; read it before Wait cancels ctx
	return files, cmp.Or(writing.Wait(), err)
}

// continuedSuffix ends each line of an export that the next one continues.
const continuedSuffix = `,"more":true}` + "\n"

// partCounter counts the lines that are not the last of their record. Each write must be a line or
// a piece of one.
type partCounter struct {
	to        io.Writer
	tail      []byte
	continued int64
}

func (c *partCounter) Write(p []byte) (int, error) {
	const n = len(continuedSuffix)
	c.tail = append(c.tail, p[max(0, len(p)-n):]...)
	if c.tail = append(c.tail[:0], c.tail[max(0, len(c.tail)-n):]...); len(p) > 0 && string(c.tail) == continuedSuffix {
		c.continued++
	}
	return c.to.Write(p)
}

// copyLines copies lines until they have size bytes, and returns how many there were, and whether
// there may be more.
func copyLines(to io.Writer, from *bufio.Reader, size int) (count int64, more bool, err error) {
	for ended := true; size > 0 || !ended; {
		part, err := from.ReadSlice('\n')
		size -= len(part)
		if _, err := to.Write(part); err != nil {
			return count, false, err
		}
		switch {
		case err == nil:
			count++
		case errors.Is(err, io.EOF) && ended && len(part) == 0:
			return count, false, nil
		case errors.Is(err, io.EOF):
			return count, false, errors.New("the export was truncated in the middle of a record")
		case !errors.Is(err, bufio.ErrBufferFull): // a long line comes in parts
			return count, false, fmt.Errorf("read the node's export: %w", err)
		}
		ended = err == nil
	}
	return count, true, nil
}
