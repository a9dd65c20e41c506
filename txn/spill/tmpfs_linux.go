package spill

import "golang.org/x/sys/unix"

// inMemory reports whether the files of a directory count against the memory limit of the process's container.
func inMemory(dir string) bool {
	var stat unix.Statfs_t
	return unix.Statfs(dir, &stat) == nil && stat.Type == unix.TMPFS_MAGIC
}
