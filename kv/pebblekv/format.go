package pebblekv

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/integrity"
)

// The files in a store's directory. A new store first writes FORMAT.new, and renames it to FORMAT once the
// database exists. No write is acknowledged before that.
const (
	formatName   = "FORMAT"
	unfinished   = "FORMAT.new"
	lockName     = "LOCK"
	holderName   = "HOLDER"
	databaseName = "pebble"
	syncedName   = "SYNCED" // see integrity.SyncRecord
	historyName  = "DAMAGE" // see incidents.go
	keptName     = "damaged"
	trialName    = "TRIAL" // a temporary file; see room.probeWrite

	// A store starts in firstFormat, and gets claimsFormat before its first claim waits; see claims.go.
	firstFormat  = 1
	claimsFormat = 2
	newestFormat = claimsFormat

	formatTitle = "ThunderDB disk store"
	// repairLine is the second line of FORMAT during a repair. Earlier releases expect the version there, so
	// they refuse to open the store.
	repairLine = "under repair\n"
)

// dirState is the state of a store's directory, according to its FORMAT file.
type dirState int

const (
	created dirState = iota // The store is new, and its database does not exist yet.
	sound
	underRepair
)

// Exists reports whether a store has been created in dir.
func Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, formatName))
	return err == nil
}

// InUse reports whether the store in dir is open, in this process or another. It holds the store's lock for a moment.
func InUse(dir string) bool {
	real, err := filepath.EvalSymlinks(dir) // Within a process, the lock identifies a directory by its path.
	if err != nil {
		return false
	}
	lock, err := vfs.Default.Lock(filepath.Join(real, lockName))
	if err == nil {
		_ = lock.Close()
		return false
	}
	_, cannotOpen := errors.AsType[*fs.PathError](err)
	return !cannotOpen
}

// formatText is the content of FORMAT.
func formatText(version int32, partitions int) string {
	return fmt.Sprintf("%s\nformat %d\npartitions %d\n", formatTitle, version, partitions)
}

var errLaterFormat = errors.New("use the version that wrote it")

// parseFormat returns the version in a FORMAT file. It returns an error unless the file is valid, and has a supported version
// and the given number of partitions.
func parseFormat(path, text string, partitions int) (version int32, err error) {
	title, rest, _ := strings.Cut(text, "\n")
	var had int
	if title != formatTitle {
		return 0, fmt.Errorf("%w: %s is not a ThunderDB store marker: %s", kv.ErrCorrupt, path, damageAdvice)
	}
	if _, err := fmt.Sscanf(rest, "format %d\n", &version); err != nil || version < 1 {
		return 0, fmt.Errorf("%w: %s has no format version: %s", kv.ErrCorrupt, path, damageAdvice)
	}
	if version > newestFormat {
		return 0, fmt.Errorf("%s: the store has format %d, but this version supports only formats up to %d: %w",
			path, version, newestFormat, errLaterFormat)
	}
	if _, err := fmt.Sscanf(rest, "format %d\npartitions %d\n", &version, &had); err != nil {
		return 0, fmt.Errorf("%w: %s has no partition count: %s", kv.ErrCorrupt, path, damageAdvice)
	}
	if had != partitions {
		return 0, fmt.Errorf("%s: the store has %d partitions, not %d: the count is fixed when a cluster is bootstrapped",
			path, had, partitions)
	}
	return version, nil
}

// writeFormat replaces FORMAT.
func (c *config) writeFormat(version int32, repairing bool) error {
	text := formatText(version, c.partitions)
	if repairing {
		text = strings.Replace(text, "\n", "\n"+repairLine, 1)
	}
	return c.replaceFile(formatName, text)
}

// replaceFile durably replaces a file of the store in one step.
func (c *config) replaceFile(name, text string) error {
	temporary := c.path(name + ".tmp")
	if err := writeFile(c.fs, temporary, text); err != nil {
		return unavailable(err)
	}
	if err := c.fs.Rename(temporary, c.path(name)); err != nil {
		return unavailable(err)
	}
	return c.syncDir(c.dir)
}

// prepare checks that the directory contains a store, or initializes it if it is empty. The caller holds the
// directory's lock.
func (c *config) prepare() (dirState, error) {
	text, err := readFile(c.fs, c.path(formatName))
	if err != nil && !c.isFileDamage(err) {
		return 0, hiding(kv.ErrUnavailable, err)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return c.prepareUnformatted()
	}
	_ = c.fs.Remove(c.path(trialName)) // A crash during room.probeWrite leaves this file behind.
	withoutRepair := strings.Replace(text, repairLine, "", 1)
	version, err := parseFormat(c.path(formatName), withoutRepair, c.partitions)
	if err != nil {
		return c.restoreFormat(err)
	}
	c.format.Store(version)
	if withoutRepair != text {
		return underRepair, nil
	}
	return sound, nil
}

// restoreFormat recreates a damaged FORMAT file if SYNCED confirms the number of partitions. Otherwise it
// returns refusal. It never replaces a FORMAT with a later version, because that release may have left an
// outdated SYNCED behind. The first format suffices, because an engine settles the claims in a store of any format.
func (c *config) restoreFormat(refusal error) (dirState, error) {
	record, found := integrity.LoadSyncRecord(c.fs, c.path(syncedName))
	if !found || record.Partitions != c.partitions || errors.Is(refusal, errLaterFormat) {
		return 0, refusal
	}
	h, _, err := readHistory(c)
	if err != nil {
		return 0, err
	}
	if err := c.writeFormat(firstFormat, h.repairing()); err != nil {
		return 0, err
	}
	c.log.Warn("a file of the store was damaged, and is written again", "path", c.path(formatName))
	if h.repairing() {
		return underRepair, nil
	}
	return sound, nil
}

// prepareUnformatted handles a directory without FORMAT. It starts a new store if the directory is empty or
// only partly initialized, and otherwise tries to restore the file.
func (c *config) prepareUnformatted() (dirState, error) {
	names, err := c.fs.List(c.dir)
	if err != nil {
		return 0, hiding(kv.ErrUnavailable, err)
	}
	began := slices.Contains(names, unfinished)
	slices.Sort(names)
	for _, name := range names {
		isBookkeeping := name == lockName || name == holderName || name == unfinished
		if isBookkeeping || c.isBystander(name) {
			continue
		}
		isLeftover := began && (name == databaseName || name == syncedName)
		if !isLeftover {
			return c.restoreFormat(c.notAStore(name, names))
		}
	}
	// A partly initialized store has never acknowledged a write, so its database can be deleted.
	if err := c.fs.RemoveAll(c.path(databaseName)); err != nil {
		return 0, unavailable(err)
	}
	if err := writeFile(c.fs, c.path(unfinished), formatText(firstFormat, c.partitions)); err != nil {
		return 0, unavailable(err)
	}
	return created, c.syncDir(c.dir)
}

// finish marks a new store as complete by renaming FORMAT.new to FORMAT. The database must exist.
func (c *config) finish() error {
	if err := c.fs.Rename(c.path(unfinished), c.path(formatName)); err != nil {
		return unavailable(err)
	}
	return c.syncDir(c.dir)
}

// makeDir creates the store's directory and any missing parents, and syncs them so that they survive a crash.
func (c *config) makeDir() error {
	var missing []string
	for dir := c.dir; ; dir = c.fs.PathDir(dir) {
		info, err := c.fs.Stat(dir)
		if err == nil && !info.IsDir() {
			return fmt.Errorf("disk store: %s is not a directory", dir)
		}
		if err == nil || dir == c.fs.PathDir(dir) {
			break
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("disk store: %w", c.advise(err))
		}
		missing = append(missing, dir)
	}
	if err := c.fs.MkdirAll(c.dir, 0o700); err != nil {
		return fmt.Errorf("disk store: %w", c.advise(err))
	}
	for _, dir := range missing {
		if err := c.syncDir(c.fs.PathDir(dir)); err != nil {
			return err
		}
	}
	if c.fs == vfs.Default {
		real, err := filepath.EvalSymlinks(c.dir)
		if err != nil {
			return fmt.Errorf("disk store: %w", err)
		}
		c.dir = real // Within a process, the lock identifies a directory by its path.
	}
	return nil
}

func (c *config) syncDir(dir string) error {
	d, err := c.fs.OpenDir(dir)
	if err == nil {
		err = errors.Join(d.Sync(), d.Close())
	}
	if err != nil {
		return hiding(kv.ErrUnavailable, fmt.Errorf("sync %s: %w", dir, err))
	}
	return nil
}

// keepPrivate tries to make the directory accessible only to its owner.
func (c *config) keepPrivate() {
	if c.fs == vfs.Default {
		// This fails if another user owns the directory, as with a mounted volume. Its permissions are then up
		// to that user.
		_ = os.Chmod(c.dir, 0o700)
	}
}

// advise appends advice for the operator to common operating system errors.
func (c *config) advise(err error) error {
	switch {
	case oserr.ReadOnlyDisk(err):
		return fmt.Errorf("%w: mount it read-write; check the system log (dmesg on Linux), because the kernel remounts a failing disk read-only", err)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: %s", err, c.accessAdvice())
	case isDiskFull(err):
		return fmt.Errorf("%w: free some disk space: a new store needs a few MiB", err)
	}
	return err
}

// lockDir locks the store's directory exclusively. If it is already locked, the error names the holder.
func (c *config) lockDir() (io.Closer, error) {
	lock, err := c.fs.Lock(c.path(lockName))
	// A PathError means that the lock file could not be opened, not that another process holds it.
	if cannot := (*fs.PathError)(nil); errors.As(err, &cannot) {
		return nil, fmt.Errorf("disk store: %w", c.advise(err))
	}
	if err != nil {
		by := "by another process, or by this one"
		if holder, rerr := readFile(c.fs, c.path(holderName)); rerr == nil && holder != "" {
			by = "by " + strings.TrimSpace(holder)
		}
		return nil, fmt.Errorf("disk store: %s is in use %s: %w", c.dir, by, err)
	}
	host, _ := os.Hostname()
	// HOLDER only improves the error that other processes get, so a failure to write it is ignored.
	_ = writeFile(c.fs, c.path(holderName), fmt.Sprintf("process %d on %s\n", os.Getpid(), host))
	return lock, nil
}

func (c *config) unlockDir(lock io.Closer) error {
	if c.dirs.check() == nil {
		_ = c.fs.Remove(c.path(holderName)) // A leftover file is harmless.
	}
	c.dirs.release()
	return lock.Close()
}

func readFile(f vfs.FS, path string) (string, error) {
	file, err := f.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	data, err := io.ReadAll(file)
	return string(data), err
}

// writeFile writes and syncs a file. The caller must sync the directory to make the file's name durable.
func writeFile(f vfs.FS, path, text string) error {
	file, err := f.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = file.Write([]byte(text))
	if err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}

// openForSync opens an existing file so that it can be synced. Windows requires write access for
// that. Elsewhere read access is enough, and also works on a read-only file system.
func (c *config) openForSync(path string) (vfs.File, error) {
	if runtime.GOOS == "windows" {
		return c.fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	}
	return c.fs.Open(path)
}

// syncLogs syncs the write-ahead logs, so that all entries replayed from them are durable.
func syncLogs(c *config) error {
	dir := c.path(databaseName)
	names, err := c.fs.List(dir)
	if err != nil {
		return &fault{op: "list", path: dir, err: err}
	}
	for _, name := range names {
		if !strings.HasSuffix(name, ".log") {
			continue
		}
		path := c.fs.PathJoin(dir, name)
		f, err := c.openForSync(path)
		if err == nil {
			err = errors.Join(f.Sync(), f.Close())
		}
		if err != nil {
			return &fault{op: "sync", path: path, err: err, sync: true}
		}
	}
	return nil
}

// mapOpen classifies an error from pebble.Open. An I/O error is temporary, while any other means that data is
// lost.
func (e *engine) mapOpen(err error) error {
	switch {
	case errors.Is(err, errBroken) || e.disk.fault() != nil:
		return errBroken
	case isIOError(err):
		return hiding(kv.ErrUnavailable, fmt.Errorf("open %s: %w", e.path(databaseName), err))
	}
	return lost(e.path(databaseName), err)
}

// isIOError reports whether err is a system call error other than a missing file.
func isIOError(err error) bool {
	var errno interface{ Temporary() bool } // matches syscall.Errno
	return errors.As(err, &errno) && !errors.Is(err, fs.ErrNotExist)
}
