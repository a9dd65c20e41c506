//go:build !linux

package main

import "syscall"

func deferPortChoice(_, _ string, _ syscall.RawConn) error { return nil }
