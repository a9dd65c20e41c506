package main

import "golang.org/x/sys/unix"

// freeBytes returns the free space of the file system that holds dir.
func freeBytes(dir string) (float64, error) {
	var stat unix.Statfs_t
	err := unix.Statfs(dir, &stat)
	return float64(stat.Bavail) * float64(stat.Bsize), err
}
