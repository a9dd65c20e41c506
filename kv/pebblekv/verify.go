package pebblekv

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/integrity"
)

// Pebble deletes the tables that its MANIFEST does not list, and treats a bad record as the end of a file. The
// store therefore verifies the MANIFEST and the logs before Pebble opens them; see integrity.VerifySynced.

// verified holds the results of checking a database's files before it is opened.
type verified struct {
	// files lists the MANIFEST and the logs that it needs. It is empty if the database is new, or was last used
	// by an earlier release.
	files  []integrity.SyncedFile
	logged loggedState
	// damagedOptions is the path of Pebble's OPTIONS file if that is damaged.
	damagedOptions string
	// lineage is empty unless code that maintains the derived records was the last to open the database.
	lineage lineage
}

// lost returns a *damage.LossError for a damaged or missing file that the database cannot do without.
func lost(file string, cause error) error {
	return &damage.LossError{File: file, Cause: plain(cause)}
}

// lostUnlessTransient converts an error from reading a file: to a *damage.LossError if the file is damaged or
// missing, and to ErrUnavailable otherwise.
func (c *config) lostUnlessTransient(file string, err error) error {
	if !c.isFileDamage(err) {
		return hiding(kv.ErrUnavailable, fmt.Errorf("read %s: %w", file, err))
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = errors.New("it is missing")
	}
	return lost(file, err)
}

// verifyDatabase returns a *damage.LossError if the database lacks data that was synced. That result is final,
// so it is confirmed by a second check: a disk that is recovering from a failure can fail individual reads.
func (c *config) verifyDatabase() (verified, error) {
	known, err := c.verifyOnce()
	if !errors.As(err, new(*damage.LossError)) {
		return known, err
	}
	time.Sleep(c.pace.roomCheck)
	return c.verifyOnce()
}

func (c *config) verifyOnce() (verified, error) {
	dir := c.path(databaseName)
	desc, err := pebble.Peek(dir, c.fs)
	if err != nil {
		return verified{}, c.lostUnlessTransient(dir, err)
	}
	if !desc.Exists || desc.FormatMajorVersion == pebble.FormatDefault {
		return verified{}, lost(dir, errors.New("a marker file is missing"))
	}
	record, _ := integrity.LoadSyncRecord(c.fs, c.path(syncedName))
	var known verified
	known.files, err = integrity.VerifySynced(c.fs, dir, desc.ManifestFilename, record)
	if err == nil {
		err = integrity.Replay(c.fs, dir, desc.ManifestFilename, known.logged.replay)
	}
	if bad := (*integrity.FileError)(nil); errors.As(err, &bad) {
		return verified{}, c.lostUnlessTransient(bad.Path, bad.Err)
	}
	if err == nil && desc.OptionsFilename != "" {
		err = c.readOptions(desc.OptionsFilename, &known)
	}
	return known, err
}

// readOptions reads Pebble's OPTIONS file, and records in known either its lineage or that it is damaged. The
// store can still open in that case, because Pebble writes a new file each time.
func (c *config) readOptions(path string, known *verified) error {
	text, err := readFile(c.fs, path)
	if err == nil {
		opts := &pebble.Options{Merger: countsMerger()}
		opts.EnsureDefaults()
		err = opts.CheckCompatibility(c.path(databaseName), text)
	}
	switch {
	case err == nil:
		known.lineage = lineageIn(text)
	case c.isFileDamage(err):
		c.log.Warn("a file of the store was damaged, and is written again", "path", path, "error", plain(err))
		known.damagedOptions = path
	default:
		return hiding(kv.ErrUnavailable, fmt.Errorf("read %s: %w", path, err))
	}
	return nil
}

// inconsistentTable matches a table that is missing or has the wrong size, in the error of pebble.Open. Pebble has no
// other way to name the tables of a database from which one is missing.
var inconsistentTable = regexp.MustCompile(`(?m)^L\d: (\d{6,}): `)

// inconsistentTables returns the paths of the tables that an error of pebble.Open names.
func (c *config) inconsistentTables(err error) (paths []string) {
	for _, match := range inconsistentTable.FindAllStringSubmatch(err.Error(), -1) {
		paths = append(paths, c.fs.PathJoin(c.path(databaseName), match[1]+".sst"))
	}
	return paths
}

// suspectTables prepares a database with inconsistent tables for opening. Pebble must find a file for each table, so
// missing ones are created empty. Like any damaged table, they fail all reads.
func (c *config) suspectTables(paths []string, known verified) error {
	missing := slices.DeleteFunc(slices.Clone(paths), func(path string) bool {
		_, err := c.fs.Stat(path)
		return !errors.Is(err, fs.ErrNotExist)
	})
	if len(missing) > 0 && len(known.files) == 0 {
		// The MANIFEST may instead have lost the compaction that replaced the table. Pebble would delete its output.
		return lost(missing[0], errors.New("it is missing, or the MANIFEST is incomplete"))
	}
	for _, path := range missing {
		if err := writeFile(c.fs, path, ""); err != nil {
			return unavailable(err)
		}
	}
	for _, path := range paths {
		c.suspects.add(path, false)
	}
	return nil
}
