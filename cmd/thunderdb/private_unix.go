//go:build unix

package main

import "syscall"

// keepPrivate sets the umask so that new files are accessible only to their owner.
func keepPrivate() { syscall.Umask(0o077) }
