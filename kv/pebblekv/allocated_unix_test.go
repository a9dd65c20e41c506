//go:build unix

package pebblekv

import (
	"os"
	"syscall"
)

// allocatedBytes returns the disk space that a file takes.
func allocatedBytes(info os.FileInfo) int64 { return info.Sys().(*syscall.Stat_t).Blocks * 512 }
