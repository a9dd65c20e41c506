package backup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// Manifest describes a backup and lists its files. It is written last, so a backup without one is incomplete.
type Manifest struct {
	Format     int    `json:"format"`
	Cluster    string `json:"cluster"`    // the cluster's unique name
	Partitions int    `json:"partitions"` // the partition count, which determines the order of records
	// Began and Ended are the backup's start and end times, by the cluster's clock.
	Began time.Time `json:"began"`
	Ended time.Time `json:"ended"`
	// After names the base of an incremental backup. It is "" for a full backup.
	After string `json:"after,omitempty"`
	Files []File `json:"files"`
}

// File describes one of a backup's data files, which hold NDJSON records compressed with zstd.
type File struct {
	Name    string `json:"name"`
	Records int64  `json:"records"` // a collection counts in the file with its last part
	Bytes   int64  `json:"bytes"`
	SHA256  string `json:"sha256"` // the checksum of the compressed file, in hexadecimal
}

// Backup is a full or incremental backup at a target, as returned by [List] or [Save].
type Backup struct {
	Name string `json:"name"`
	Manifest
	// Fault explains why the backup cannot be restored, or is "" if no problem is known. [List] checks only the
	// manifest and that the files exist, while [Verify] also reads them.
	Fault string `json:"fault,omitempty"`
	// Damage says that an earlier check has recorded damage in this backup or one of its bases, or is "". Unlike Fault, it
	// does not prevent a restore, because the files may have been repaired. [Verify] then clears it.
	Damage string `json:"damage,omitempty"`
	// Invalid is set by [Verify] to the number of its own records that a restore would report and skip.
	Invalid int64 `json:"invalid,omitempty"`

	// Fallback is set by Save if it took a full backup because the previous chain failed
	// verification or the cluster cannot list the changes since then, and gives the reason.
	Fallback string `json:"-"`

	irregular    atomic.Value // *irregular, once Check has succeeded
	kept         atomic.Value // []record, the selected records of OnlyKeys if Check could keep them
	unmatched    atomic.Value // []string, the result of UnmatchedPrefixes
	target       Target
	onlyDB       *int            // set by OnlyDatabase
	onlyKeys     map[string]bool // set by OnlyKeys; nil selects all
	onlyPrefixes [][]string      // the arguments of each call of OnlyPrefixes
	after        *Backup         // the base of an incremental backup; nil for a full one
	understood   bool            // its manifest was parsed and has a known format
	denied       bool            // its manifest, or that of a base, cannot be read for lack of permission
	resumed      bool
	marked       bool // damage has been found in its own files; see damage.go
}

const (
	format       = 1
	manifestName = "manifest.json"
	// nameFormat is the time layout of a backup's folder name, which is its start time in UTC.
	nameFormat = "20060102T150405.000000Z"
	// maxConcurrentRequests limits the number of concurrent requests to a target.
	maxConcurrentRequests = 8
	// manyFiles is the size of the backups whose manifests are read one at a time, because they can take megabytes.
	manyFiles = 2000
)

// faultUnfinished is the Fault of a backup without a manifest.
const faultUnfinished = "it is unfinished: in progress or interrupted"

// Unfinished reports whether the backup has no manifest, because it is in progress or was
// interrupted.
func (b *Backup) Unfinished() bool { return b.Fault == faultUnfinished }

// Resumed reports whether this is a full backup that was interrupted and resumed. It has every write that was
// acknowledged before it began, but may have parts of later transactions. The incremental backups that build on it
// are consistent, and [Choose] returns only those.
func (b *Backup) Resumed() bool { return b.resumed }

// parseName returns the start time in a backup's name, and false for any other name.
func parseName(name string) (time.Time, bool) {
	began, err := time.Parse(nameFormat, name)
	return began, err == nil
}

// fileName returns the name of a backup's nth data file, counting from 1.
func fileName(n int) string { return fmt.Sprintf("%06d.ndjson.zst", n) }

// Records returns the number of records in this backup, including deletions but excluding its base backups.
func (b *Backup) Records() (n int64) {
	for i := range b.Files {
		n += b.Files[i].Records
	}
	return n
}

// Size returns the compressed size of this backup in bytes, excluding its base backups.
func (b *Backup) Size() (n int64) {
	for i := range b.Files {
		n += b.Files[i].Bytes
	}
	return n
}

// chain returns b followed by its base backups, ending with the full backup.
func (b *Backup) chain() (all []*Backup) {
	for ; b != nil; b = b.after {
		all = append(all, b)
	}
	return all
}

// root returns the full backup of the chain.
func (b *Backup) root() *Backup {
	chain := b.chain()
	return chain[len(chain)-1]
}

// List returns the backups at a target, oldest first, including those with a Fault. It ignores unrelated files.
func List(ctx context.Context, at Target) ([]*Backup, error) {
	names, err := at.List(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the backups: %w", err)
	}
	found := map[string]*Backup{}
	files := map[string]bool{}
	filesIn := map[string]int{}
	for _, name := range names {
		files[name] = true
		folder, _, _ := strings.Cut(name, "/")
		filesIn[folder]++
		if began, ok := parseName(folder); ok && found[folder] == nil {
			found[folder] = &Backup{Name: folder, Manifest: Manifest{Began: began}, target: at}
		}
	}
	all := make([]*Backup, 0, len(found))
	reading, readCtx := errgroup.WithContext(ctx)
	reading.SetLimit(maxConcurrentRequests)
	var readingLarge sync.Mutex
	for _, b := range found {
		all = append(all, b)
		if !files[b.Name+"/"+manifestName] {
			b.Fault = faultUnfinished
			continue
		}
		b.resumed = files[b.Name+"/"+resumedName]
		b.marked = files[b.Name+"/"+damagedName]
		reading.Go(func() error {
			if filesIn[b.Name] >= manyFiles {
				readingLarge.Lock()
				defer readingLarge.Unlock()
			}
			return b.readManifest(readCtx, files)
		})
	}
	if err := reading.Wait(); err != nil {
		return nil, err
	}
	slices.SortFunc(all, func(a, b *Backup) int { return cmp.Compare(a.Name, b.Name) })
	for _, b := range all { // A base sorts before the backups that depend on it.
		if b.Fault != "" || b.After == "" {
			continue
		}
		base := found[b.After]
		if base != nil && base.denied {
			b.Fault = base.Fault
			b.denied = true
			continue
		}
		if base == nil || base.Fault != "" || b.After >= b.Name || base.Cluster != b.Cluster || base.Partitions != b.Partitions {
			b.Fault = brokenBase(b.After)
			continue
		}
		b.after = base
	}
	describeMarks(all)
	return all, nil
}

// brokenBase is the Fault of an incremental backup whose base cannot be restored.
func brokenBase(name string) string { return "its base backup " + name + " is missing or damaged" }

// readManifest loads and validates the manifest. files is the set of all files at the target. A missing,
// forbidden or invalid manifest sets Fault, and only other read errors are returned.
func (b *Backup) readManifest(ctx context.Context, files map[string]bool) error {
	text, err := b.target.Get(ctx, b.Name+"/"+manifestName)
	switch {
	case errors.Is(err, fs.ErrNotExist): // pruned since it was listed, or a dangling link
		b.Fault = "its manifest is missing"
		return nil
	case errors.Is(err, fs.ErrPermission):
		b.Fault = err.Error() + "; " + accessAdvice(b.target)
		b.denied = true
		return nil
	case err != nil:
		return fmt.Errorf("read the manifest of backup %s: %w", b.Name, err)
	}
	strict := json.NewDecoder(bytes.NewReader(text))
	strict.DisallowUnknownFields() // A corrupted "after" key would make an incremental backup look like a full one.
	err = strict.Decode(&b.Manifest)
	b.understood = err == nil && b.Format == format
	switch {
	case err != nil:
		b.Fault = "its manifest is damaged, or was written by a newer version of thunderdb: " + err.Error()
	case b.Format != format:
		b.Fault = fmt.Sprintf("it has format %d, which this version of thunderdb cannot read", b.Format)
	case b.Partitions < 1:
		b.Fault = "its manifest is damaged: it has no partitions"
	case files[b.Name+"/"+fileName(len(b.Files)+1)]:
		b.Fault = "its manifest is damaged: it does not list all data files"
	}
	for i := range b.Files {
		if name := b.Files[i].Name; b.Fault == "" && !files[b.Name+"/"+name] {
			b.Fault = "its file " + name + " is missing"
		}
	}
	return nil
}

// ErrNone is returned by [Choose] if there is no backup to restore.
var ErrNone = errors.New("no backup can be restored")

// maxAhead is how far in the future a backup may have ended and still be chosen automatically. Beyond that, a
// clock must have been wrong, so the backup may really be older than others.
const maxAhead = time.Hour

// Choose returns the newest restorable backup that was complete at the given time. The zero time means now. If
// several clusters share the target, filter with [OfCluster] first.
func Choose(all []*Backup, at time.Time) (*Backup, error) {
	text := ""
	clock := ""
	if at.IsZero() {
		at = time.Now().Add(maxAhead)
		clock = ", which is in the future by the clock of this machine"
	}
	for _, b := range slices.Backward(all) {
		switch {
		case b.denied && !b.Began.After(at): // it may be intact, so do not settle for an older one
			return nil, fmt.Errorf("read backup %s: %s", b.Name, b.Fault)
		case b.Fault != "":
			text += fmt.Sprintf("\n%s: %s", b.Name, b.Fault)
		case b.Ended.After(at):
			text = fmt.Sprintf("\n%s did not complete until %s%s", b.Name, b.Ended.UTC().Format(time.RFC3339), clock)
		case b.resumed:
			text += fmt.Sprintf("\n%s was resumed, so it may contain parts of transactions; select it by its name", b.Name)
		default:
			return b, nil
		}
	}
	text = cmp.Or(text, ": the target contains no backups")
	return nil, fmt.Errorf("%w%s", ErrNone, text)
}
