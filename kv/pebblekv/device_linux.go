package pebblekv

import (
	"bytes"
	"fmt"
	"os"
	"syscall"
)

// deviceOf identifies the file system of a directory across machines and containers. It returns "" if it cannot.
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
