//go:build !linux

package main

import "github.com/prometheus/procfs"

func finalIO(int) (procfs.ProcIO, error) { return procfs.ProcIO{}, errNeedsLinux }

func freeBytes(string) (float64, error) { return 0, errNeedsLinux }
