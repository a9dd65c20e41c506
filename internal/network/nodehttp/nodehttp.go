// Package nodehttp configures connections to the HTTP API of nodes, and decides which of them use the
// environment's proxy.
package nodehttp

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/localaddr"
)

// ErrCredentials is the error for the address of a node that has a user or password.
var ErrCredentials = errors.New("the address of a node takes no user or password")

// WithScheme turns a node's HOST:PORT into a URL, and returns a URL unchanged.
func WithScheme(addr string, useTLS bool) string {
	switch {
	case strings.Contains(addr, "://"):
		return addr
	case useTLS:
		return "https://" + addr
	}
	return "http://" + addr
}

// Client returns a client that suits many small requests to few nodes. Either argument may be nil.
func Client(config *tls.Config, proxy func(*http.Request) (*url.URL, error)) *http.Client {
	return newClient(config, proxy, func(ctx context.Context, network, addr string) (net.Conn, error) {
		return dialWith(ctx, net.Dialer{}, network, addr)
	})
}

type dialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

func newClient(config *tls.Config, proxy func(*http.Request) (*url.URL, error), dial dialFunc) *http.Client {
	return &http.Client{Transport: &http.Transport{
		Proxy:                 proxy,
		DialContext:           dial,
		TLSClientConfig:       config,
		TLSHandshakeTimeout:   timelimit.Of(3 * time.Second),
		MaxIdleConnsPerHost:   256,
		IdleConnTimeout:       30 * time.Second, // Shorter than the node's idle timeout.
		DisableCompression:    true,
		ForceAttemptHTTP2:     false,    // An import needs HTTP/1.1 full duplex.
		WriteBufferSize:       64 << 10, // Fits a whole chunk of an import.
		ReadBufferSize:        16 << 10,
		ResponseHeaderTimeout: 0, // Callers set a timeout, and an import may be long.
	}}
}

// Direct returns a client for a node's requests to itself or to other members. These may carry the
// cluster token, so they use no proxy.
func Direct(config *tls.Config) *http.Client { return Client(config, nil) }

// ProxyUnlessLocal is [http.ProxyFromEnvironment], but exempts every address of this machine.
func ProxyUnlessLocal(r *http.Request) (*url.URL, error) {
	proxy, err := http.ProxyFromEnvironment(r)
	if proxy != nil && isLocal(r.Context(), r.URL.Hostname()) {
		return nil, nil
	}
	return proxy, err
}

func isLocal(ctx context.Context, host string) bool {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(time.Second))
	defer cancel()
	ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // Perhaps only the proxy can resolve the name.
	machine, _ := localaddr.This()                             // After an error, it still has loopback.
	for _, ip := range ips {
		if machine.Has(ip.Unmap()) {
			return true
		}
	}
	return false
}

// dialWith connects to a node with lingering disabled, so that Close discards unsent data. Otherwise the kernel would
// keep retransmitting an abandoned write during a network partition, and the node could apply it minutes later.
func dialWith(ctx context.Context, dialer net.Dialer, network, addr string) (net.Conn, error) {
	dialer.Timeout = timelimit.Of(3 * time.Second)
	conn, err := dialer.DialContext(ctx, network, addr)
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // This fails only if the connection is closed.
	}
	return conn, err
}
