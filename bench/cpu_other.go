//go:build !linux

package main

import (
	"errors"
	"os"
	"time"
)

var errNeedsLinux = errors.New("this measurement needs Linux")

func cpuTime(int) (time.Duration, error) { return 0, errNeedsLinux }

func minorFaults(int) (int64, error) { return 0, errNeedsLinux }

func allowedCPUs() ([]int, error) { return nil, errNeedsLinux }

// suspend needs Linux. Elsewhere, slownode fails because no node becomes slow.
func suspend(*os.Process, time.Duration) {}
