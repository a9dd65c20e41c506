package memcachekv

import "syscall"

// Windows cannot pause a process with a signal, so sending these fails.
const sigStop, sigCont = syscall.Signal(-1), syscall.Signal(-2)
