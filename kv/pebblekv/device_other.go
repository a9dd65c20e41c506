//go:build !linux

package pebblekv

// deviceOf returns "", because only Linux identifies a file system across machines.
func deviceOf(string) string { return "" }
