//go:build !linux && !windows

package spill

func inMemory(string) bool { return false }
