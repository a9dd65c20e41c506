package pebblekv

import (
	"bytes"
	"fmt"
	"os"
	"syscall"
)

// deviceOf returns an ID for the file system that holds dir, or "" on failure. The ID differs between machines,
// but is the same in all containers on one machine.
func deviceOf(dir string) string {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	var stat syscall.Stat_t
	if err := syscall.Stat(dir, &stat); err != nil {
		return ""
	}
	return fmt.Sprintf("%s/%d", bytes.TrimSpace(boot), stat.Dev)
}
