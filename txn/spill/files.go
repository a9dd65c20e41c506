package spill

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
)

// growBytes is how much space a file reserves at a time.
const growBytes = 256 << 10

// block is the place of some encrypted bytes.
type block struct {
	// serial numbers a table's writes from 1. It is the nonce, so a lost or misplaced write is detected too.
	serial uint64
	offset int64
	size   int
	file   int
}

func (b block) exists() bool { return b.serial != 0 }

func (b block) nonce() []byte { return binary.BigEndian.AppendUint64(make([]byte, 4, 12), b.serial) }

// files stores the blocks of one table.
type files struct {
	dirs []*Dir
	// open has an element for each of dirs. It and cipher are nil until the first write.
	open   []file
	cipher cipher.AEAD
	serial uint64
}

// file is a table's part of a Dir. Its File is nil until it is needed.
type file struct {
	File
	size, reserved int64
}

func (f *files) prepare() error {
	if f.cipher != nil {
		return nil
	}
	key := make([]byte, 32)
	_, _ = rand.Read(key) // it never fails
	keyed, err := aes.NewCipher(key)
	if err != nil {
		return err
	}
	f.open = make([]file, len(f.dirs))
	f.cipher, err = cipher.NewGCM(keyed)
	return err
}

// write replaces the contents of a block, which takes a multiple of unit bytes. After an error, the earlier
// contents may be lost.
func (f *files) write(b *block, data []byte, unit int) error {
	if err := f.prepare(); err != nil {
		return err
	}
	f.serial++
	next := *b
	next.serial = f.serial
	sealed := f.cipher.Seal(nil, next.nonce(), data, nil)
	next.size = len(sealed)

	space := func(size int) int { return (size + unit - 1) / unit * unit }
	var err error
	if next.size <= space(b.size) {
		_, err = f.open[b.file].WriteAt(sealed, b.offset)
	} else {
		next.file, next.offset, err = f.append(sealed, int64(space(next.size)))
	}
	if err == nil {
		*b = next
	}
	return err
}

// append writes to the first directory that can take the data.
func (f *files) append(data []byte, space int64) (index int, offset int64, err error) {
	if len(f.dirs) == 0 {
		return 0, 0, errors.New("there is no directory for temporary files")
	}
	var failures []string
	for i, dir := range f.dirs {
		offset = f.open[i].size
		err = f.open[i].append(dir, data, space)
		if err == nil {
			return i, offset, nil
		}
		failures = append(failures, fmt.Sprintf("%s: %v", dir.Name, err))
	}
	return 0, 0, errors.New(strings.Join(failures, "; "))
}

func (f *file) append(dir *Dir, data []byte, space int64) error {
	if f.File == nil {
		created, err := dir.Create()
		if err != nil {
			return err
		}
		f.File = created
	}
	if missing := f.size + space - f.reserved; missing > 0 {
		more := max(missing, growBytes)
		if !dir.reserve(more) {
			return errors.New("too little free space")
		}
		f.reserved += more
	}
	if _, err := f.WriteAt(data, f.size); err != nil {
		return err
	}
	f.size += space
	return nil
}

func (f *files) read(b block) ([]byte, error) {
	sealed := make([]byte, b.size)
	if _, err := f.open[b.file].ReadAt(sealed, b.offset); err != nil {
		return nil, fmt.Errorf("read a temporary file in %s: %w", f.dirs[b.file].Name, err)
	}
	data, err := f.cipher.Open(sealed[:0], b.nonce(), sealed, nil)
	if err != nil {
		return nil, fmt.Errorf("a temporary file in %s is damaged", f.dirs[b.file].Name)
	}
	return data, nil
}

func (f *files) checkSpace() error {
	for i := range f.open {
		if f.open[i].size > 0 && f.dirs[i].crowded() {
			return fmt.Errorf("%s is running out of space", f.dirs[i].Name)
		}
	}
	return nil
}

func (f *files) close() {
	for i, opened := range f.open {
		if opened.File != nil {
			_ = opened.Close() // its contents are no longer needed
		}
		f.dirs[i].used.Add(-opened.reserved)
	}
	f.open = nil
}
