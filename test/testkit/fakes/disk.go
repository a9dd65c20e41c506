package fakes

import (
	"io"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/txn/spill"
)

// This file imitates a directory for temporary files, without real I/O.

// Disk is a spill.Dir in memory.
type Disk struct {
	spill.Dir
	// Capacity is its size in bytes.
	Capacity atomic.Int64
	// Damaged makes each read return a wrong bit, and Failing makes each write stop halfway.
	Damaged, Failing atomic.Bool

	written atomic.Int64
}

// NewDisk returns an empty disk.
func NewDisk(capacity int64) *Disk {
	d := new(Disk)
	d.Capacity.Store(capacity)
	d.Name = "the test disk"
	d.Create = func() (spill.File, error) { return &file{disk: d}, nil }
	d.Free = func() int64 { return d.Capacity.Load() - d.written.Load() }
	return d
}

type file struct {
	disk *Disk
	data []byte
}

func (f *file) WriteAt(p []byte, offset int64) (int, error) {
	growth := max(0, int(offset)+len(p)-len(f.data))
	f.data = append(f.data, make([]byte, growth)...)
	f.disk.written.Add(int64(growth))
	if f.disk.Failing.Load() {
		return copy(f.data[offset:], p[:len(p)/2]), io.ErrShortWrite
	}
	return copy(f.data[offset:], p), nil
}

func (f *file) ReadAt(p []byte, offset int64) (int, error) {
	n := copy(p, f.data[offset:])
	if f.disk.Damaged.Load() {
		p[n/2] ^= 1
	}
	return n, nil
}

func (f *file) Close() error {
	f.disk.written.Add(-int64(len(f.data)))
	f.data = nil
	return nil
}
