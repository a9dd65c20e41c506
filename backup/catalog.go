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

// Manifest says what a backup consists of. It is written last: a backup without one is not whole.
type Manifest struct {
	Format     int    `json:"format"`
	Cluster    string `json:"cluster"`    // its name, which nobody else has
	Partitions int    `json:"partitions"` // by which its records are sorted
	// Began and Ended are by the cluster's clock.
	Began time.Time `json:"began"`
	Ended time.Time `json:"ended"`
	// After is the name of the backup since which this one has the changes; "" where it has all.
	After string `json:"after,omitempty"`
	Files []File `json:"files"`
}

// File is a part of a backup: records as NDJSON, packed by zstd.
type File struct {
	Name    string `json:"name"`
	Records int64  `json:"records"` // a collection counts in the file with its last part
	Bytes   int64  `json:"bytes"`
	SHA256  string `json:"sha256"` // of its bytes, in hexadecimal digits
}

// Backup is one that was found at a target, or has just been made there.
type Backup struct {
	Name string `json:"name"`
	Manifest
	// Fault is why it cannot be restored, "" where it can. Only [Verify] reads its files.
	Fault string `json:"fault,omitempty"`
	// Invalid is set by [Verify] to the number of its own records that a restore would report and skip.
	Invalid int64 `json:"invalid,omitempty"`

	// Fallback is set by Save if it took a full backup because the previous chain failed
	// verification or the cluster cannot list the changes since then, and gives the reason.
	Fallback string `json:"-"`

	irregular  atomic.Value // *irregular, once Check has succeeded
	target     Target
	onlyDB     *int    // set by OnlyDatabase
	after      *Backup // that it has the changes since, nil where it has all
	understood bool    // its manifest was parsed and has a known format
	denied     bool    // its manifest, or that of a base, cannot be read for lack of permission
	resumed    bool
}

const (
	format       = 1
	manifestName = "manifest.json"
	// nameFormat is that of the folder of a backup: when it began, in UTC.
	nameFormat = "20060102T150405.000000Z"
	// askedAtOnce is how many files are read or written at once.
	askedAtOnce = 8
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

// Records returns how many records the backup's own files have, deletions included.
func (b *Backup) Records() (n int64) {
	for i := range b.Files {
		n += b.Files[i].Records
	}
	return n
}

// Size returns how many bytes the backup's own files have.
func (b *Backup) Size() (n int64) {
	for i := range b.Files {
		n += b.Files[i].Bytes
	}
	return n
}

// chain returns the backups that this one consists of, itself first and the whole one last.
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

// List returns the backups at a target, the oldest first, those with a Fault included. Other files
// there are left alone.
func List(ctx context.Context, at Target) ([]*Backup, error) {
	names, err := at.List(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the backups: %w", err)
	}
	found, files := map[string]*Backup{}, map[string]bool{}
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
	reading.SetLimit(askedAtOnce)
	var readingLarge sync.Mutex
	for _, b := range found {
		all = append(all, b)
		if !files[b.Name+"/"+manifestName] {
			b.Fault = faultUnfinished
			continue
		}
		b.resumed = files[b.Name+"/"+resumedName]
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
	for _, b := range all { // which come after those that they need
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
	return all, nil
}

// brokenBase is the Fault of an incremental backup whose base cannot be restored.
func brokenBase(name string) string { return "its base backup " + name + " is missing or damaged" }

// readManifest reads the manifest, and sets Fault where something is wrong with it. files are those
// that there are. The error is one of reading.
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
	strict.DisallowUnknownFields() // one wrong letter in "after", and changes would pass for everything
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

// ErrNone is returned by Choose where there is no backup to restore.
var ErrNone = errors.New("no backup can be restored")

// maxAhead is how far ahead of this machine's clock a backup may be that nobody has asked for by its
// time: behind that, a clock was wrong when it was made, and it may be older than others.
const maxAhead = time.Hour

// Choose returns the newest backup that was complete at a moment, or by now where that is zero.
// If several clusters share the target, filter with [OfCluster] first.
func Choose(all []*Backup, at time.Time) (*Backup, error) {
	text, clock := "", ""
	if at.IsZero() {
		at, clock = time.Now().Add(maxAhead), ", which is in the future by the clock of this machine"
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
