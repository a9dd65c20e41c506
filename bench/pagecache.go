package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/prometheus/procfs"
)

// Some virtual machines evict a file from the page cache within minutes, unless a process has mapped it. etcd maps its
// file, and ThunderDB does not. So each turn puts the files of both into the same state, and checks that it has held.

// strayBytes is how much the nodes may read from the disk in a turn that should read nothing. They read some of the
// file system's metadata when they create files.
const strayBytes = 2 * mib

// fileVersion identifies the content of a file that is immutable, or is only changed in place and extended.
type fileVersion struct {
	path string
	size int64
}

// fromPageCache runs a turn with the files of all nodes in the page cache, and fails if they read from the disk. It does
// neither for a system without data files, or with a memory limit.
func (c *cluster) fromPageCache(turn func() error) error {
	if !c.compacts || c.memoryLimit > 0 {
		return turn()
	}
	if err := c.holdFiles(); err != nil {
		return err
	}
	read, err := c.diskReadsDuring(turn)
	if err == nil && read > strayBytes {
		return fmt.Errorf("the nodes read %d KiB from the disk, but the page cache should have held their files", read>>10)
	}
	return err
}

// fromDisk runs a turn that starts without any file of the nodes in the page cache, and fails unless they read from the disk.
func (c *cluster) fromDisk(turn func() error) error {
	if err := c.evictFiles(); err != nil {
		return err
	}
	read, err := c.diskReadsDuring(turn)
	if err == nil && read <= strayBytes {
		return fmt.Errorf("the nodes read only %d KiB of evicted files: their own caches must be smaller than the data, and TMPDIR on a disk", read>>10)
	}
	return err
}

// dataFiles returns ThunderDB's tables, or etcd's databases.
func (c *cluster) dataFiles() (files []fileVersion, _ error) {
	pattern := "member/snap/db"
	if c.ours() {
		pattern = "pebble/*.sst"
	}
	dir, err := filepath.EvalSymlinks(c.dir) // The kernel names mapped files by their real paths.
	if err != nil {
		return nil, err
	}
	paths, err := filepath.Glob(filepath.Join(dir, "data*", pattern))
	if err != nil {
		return nil, err
	}
	for _, path := range paths {
		info, err := os.Stat(path)
		if errors.Is(err, fs.ErrNotExist) { // A compaction has deleted it.
			continue
		}
		if err != nil {
			return nil, err
		}
		if info.Size() > 0 {
			files = append(files, fileVersion{path, info.Size()})
		}
	}
	return files, nil
}

func (c *cluster) programFile() (fileVersion, error) {
	path, err := exec.LookPath(c.program)
	if err != nil {
		return fileVersion{}, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return fileVersion{}, err
	}
	return fileVersion{path, info.Size()}, nil
}

// holdFiles reads the current data files into the page cache, and maps them so that they stay there. It does the same with
// the program, whose parts are otherwise read when they first run.
func (c *cluster) holdFiles() error {
	files, err := c.dataFiles()
	if err != nil {
		return err
	}
	program, err := c.programFile()
	if err != nil {
		return err
	}
	files = append(files, program)
	held := map[fileVersion]mapping{}
	defer func() {
		c.releaseFiles()
		c.held = held
	}()
	for _, file := range files {
		if memory, isHeld := c.held[file]; isHeld {
			held[file] = memory
			delete(c.held, file)
			continue
		}
		memory, err := mapFile(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return fmt.Errorf("map %s: %w", file.path, err)
		}
		held[file] = memory
	}
	return nil
}

func (c *cluster) releaseFiles() {
	closeAll(slices.Collect(maps.Values(c.held)))
	c.held = nil
}

// evictFiles removes the data files from the page cache.
func (c *cluster) evictFiles() error {
	c.releaseFiles()
	files, err := c.dataFiles()
	if err != nil {
		return err
	}
	for _, cmd := range c.processes {
		if err := pageOut(cmd.Process.Pid, files); err != nil {
			return fmt.Errorf("evict the files that a node has mapped: %w", err)
		}
	}
	for _, file := range files {
		if err := dropFile(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("evict %s: %w", file.path, err)
		}
	}
	return nil
}

// diskReadsDuring returns the bytes that all nodes read from the disk while do runs.
func (c *cluster) diskReadsDuring(do func() error) (uint64, error) {
	before, err := c.diskReads()
	if err != nil {
		return 0, err
	}
	if err := do(); err != nil {
		return 0, err
	}
	after, err := c.diskReads()
	return after - before, err
}

func (c *cluster) diskReads() (bytes uint64, _ error) {
	for _, cmd := range c.processes {
		process, err := procfs.NewProc(cmd.Process.Pid)
		if err != nil {
			return 0, err
		}
		io, err := process.IO()
		if err != nil {
			return 0, err
		}
		bytes += io.ReadBytes
	}
	return bytes, nil
}
