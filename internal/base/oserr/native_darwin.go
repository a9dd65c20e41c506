package oserr

import "syscall"

// nativeUnreadable has the code for an error of the device.
var nativeUnreadable = codes{syscall.EDEVERR}
