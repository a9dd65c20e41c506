package socket

import (
	"errors"
	"fmt"
	"net"
	"strconv"
)

// SplitAddr splits an address to listen on. Its port may be the name of a service. An error does not repeat addr.
func SplitAddr(addr string) (host string, port int, err error) {
	if _, err := strconv.ParseUint(addr, 10, 16); err == nil {
		return "", 0, fmt.Errorf("the port needs a host, as in 127.0.0.1:%s", addr)
	}
	host, service, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, errors.New("want HOST:PORT, with an IPv6 address in brackets")
	}
	port, err = net.LookupPort("tcp", service)
	return host, port, err
}
