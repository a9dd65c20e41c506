//go:build !linux

package main

import (
	"errors"
	"net"
)

func trafficOf(*net.TCPConn) (float64, error) { return 0, errors.ErrUnsupported }
