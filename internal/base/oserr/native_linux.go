package oserr

import "syscall"

// nativeUnreadable has the codes for a corrupt inode or extent tree, and for a bad sector under O_DIRECT.
var nativeUnreadable = codes{syscall.EUCLEAN, syscall.ENODATA}
