//go:build unix

package memcachekv

import "syscall"

// These signals pause and resume a process.
const sigStop, sigCont = syscall.SIGSTOP, syscall.SIGCONT
