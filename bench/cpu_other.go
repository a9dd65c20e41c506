//go:build !linux

package main

import (
	"errors"
	"time"
)

var errNeedsLinux = errors.New("measuring CPU time needs Linux")

func cpuTime(int) (time.Duration, error) { return 0, errNeedsLinux }

func allowedCPUs() ([]int, error) { return nil, errNeedsLinux }
