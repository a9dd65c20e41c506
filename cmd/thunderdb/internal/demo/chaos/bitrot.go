package chaos

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
)

// The code in bitrot*.go damages the files of a disk store, as a failing disk does. It is for tests and demos: pass it only
// directories that the caller has created.

// FileFault is what happens to a file.
type FileFault string

// The faults.
const (
	Flip   FileFault = "flip"   // Flip inverts one bit.
	Zero   FileFault = "zero"   // Zero overwrites one aligned block of 4 KiB with zeros.
	Cut    FileFault = "cut"    // Cut truncates the file.
	Remove FileFault = "remove" // Remove deletes the file.
)

const blockSize = 4096

// DamageKind is a fault and the type of file that it hits.
type DamageKind struct {
	Fault FileFault
	File  FileType
}

// DamageKinds returns every fault for every type of file, always in the same order.
func DamageKinds() (kinds []DamageKind) {
	for _, file := range []FileType{TableFile, LogFile, ManifestFile} {
		for _, fault := range []FileFault{Flip, Zero, Cut, Remove} {
			kinds = append(kinds, DamageKind{Fault: fault, File: file})
		}
	}
	return kinds
}

// FileDamage describes what [DamageFile] has done.
type FileDamage struct {
	DamageKind
	Path string
	// Offset is the flipped byte, the start of the zeroed block, or the new length. It is 0 for Remove.
	Offset int64
}

// String returns a phrase such as "flipped a bit at byte 17 of d1/pebble/000004.sst".
func (d FileDamage) String() string {
	switch d.Fault {
	case Flip:
		return fmt.Sprintf("flipped a bit at byte %d of %s", d.Offset, d.Path)
	case Zero:
		return fmt.Sprintf("zeroed the block at byte %d of %s", d.Offset, d.Path)
	case Cut:
		return fmt.Sprintf("cut %s at byte %d", d.Path, d.Offset)
	}
	return "removed " + d.Path
}

// ErrNoFile is returned if a store has no file of the requested type that holds data. Nothing was changed.
var ErrNoFile = errors.New("no file to damage")

// DamageFile damages one file of the store in dir, which may be open. It picks any table, or the newest log or MANIFEST.
// The same files and the same state of random give the same damage.
//
// The file always changes, and never only in the zeros at its end. The store may still lose nothing: the file can be
// obsolete, and a reused log ends with old records.
func DamageFile(dir string, random *rand.Rand, kind DamageKind) (FileDamage, error) {
	path, data, err := pick(filepath.Join(dir, databaseName), random, kind.File)
	if err != nil {
		return FileDamage{}, err
	}
	return inflictOn(path, data, random, kind)
}

// DamageOtherFile damages one of the files of a store that are not among the DamageKinds, such as FORMAT. It removes a file
// that holds no data, whatever the fault.
func DamageOtherFile(dir string, random *rand.Rand, fault FileFault) (FileDamage, error) {
	var paths []string
	for _, pattern := range []string{"FORMAT", "SYNCED", "DAMAGE", databaseName + "/OPTIONS-*", databaseName + "/marker.*"} {
		matches, err := fs.Glob(os.DirFS(dir), pattern)
		if err != nil {
			return FileDamage{}, err
		}
		paths = append(paths, matches...)
	}
	if len(paths) == 0 {
		return FileDamage{}, fmt.Errorf("%w: %s is no store", ErrNoFile, dir)
	}
	path := filepath.Join(dir, paths[random.IntN(len(paths))])
	data, err := os.ReadFile(path)
	if err != nil {
		return FileDamage{}, err
	}
	if len(data) == 0 {
		fault = Remove
	}
	return inflictOn(path, data, random, DamageKind{Fault: fault, File: OtherFile})
}

// inflictOn damages a file with this content.
func inflictOn(path string, data []byte, random *rand.Rand, kind DamageKind) (d FileDamage, err error) {
	d = FileDamage{DamageKind: kind, Path: path}
	at := random.IntN(max(1, len(bytes.TrimRight(data, "\x00"))))
	switch kind.Fault {
	case Flip:
		d.Offset = int64(at)
		err = overwrite(path, d.Offset, []byte{data[at] ^ 1<<random.IntN(8)})
	case Zero:
		for data[at] == 0 { // Otherwise the block might hold only zeros already.
			at++
		}
		start := at - at%blockSize
		d.Offset = int64(start)
		err = overwrite(path, d.Offset, make([]byte, min(blockSize, len(data)-start)))
	case Cut:
		d.Offset = int64(at)
		err = os.Truncate(path, d.Offset)
	case Remove:
		err = os.Remove(path)
	default:
		err = fmt.Errorf("unknown fault %q", kind.Fault)
	}
	if errors.Is(err, os.ErrNotExist) { // An open store has just deleted it.
		err = ErrNoFile
	}
	if err != nil {
		return FileDamage{}, fmt.Errorf("damage %s: %w", path, err)
	}
	return d, nil
}

// overwrite changes a file in place, so that a process that has it open sees the change.
func overwrite(path string, offset int64, data []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, offset)
	return errors.Join(err, f.Close())
}
