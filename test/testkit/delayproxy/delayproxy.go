// Package delayproxy is a TCP proxy that makes processes on one machine as distant as zones or regions.
package delayproxy

import (
	"bytes"
	"io"
	"net"
	"time"
)

// Start forwards the connections to addr to target, and delays each direction by half of roundTrip. If the target
// is unreachable, the caller is disconnected. Closing the listener stops new connections. An established one lasts
// until either side closes it.
func Start(addr, target string, roundTrip time.Duration) (net.Listener, error) {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			caller, err := listener.Accept()
			if err != nil {
				return
			}
			go relay(caller, target, roundTrip/2)
		}
	}()
	return listener, nil
}

func relay(caller net.Conn, target string, delay time.Duration) {
	callee, err := net.Dial("tcp", target)
	if err != nil {
		_ = caller.Close()
		return
	}
	go copyDelayed(callee, caller, delay)
	copyDelayed(caller, callee, delay)
}

// copyDelayed writes each byte a fixed time after it arrived, and then closes to.
func copyDelayed(to io.WriteCloser, from io.Reader, delay time.Duration) {
	defer to.Close()
	type chunk struct {
		data []byte
		due  time.Time
	}
	inTransit := make(chan chunk, 4096)
	go func() {
		defer close(inTransit)
		buffer := make([]byte, 64<<10)
		for {
			n, err := from.Read(buffer)
			inTransit <- chunk{bytes.Clone(buffer[:n]), time.Now().Add(delay)}
			if err != nil {
				return
			}
		}
	}()
	for next := range inTransit {
		time.Sleep(time.Until(next.due))
		_, _ = to.Write(next.data) // The copy in the other direction notices a failure, and closes from.
	}
}
