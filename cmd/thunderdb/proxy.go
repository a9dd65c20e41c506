package main

import (
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/network/nodehttp"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// Requests to nodes carry the token, so they must not reach a proxy that is meant for the outside world.

// extendProxyExceptions completes NO_PROXY in the containers of the Compose files. It must be called before the first
// request, because Go reads the variable once.
func extendProxyExceptions() {
	deployment := remedy.Deployment(os.Getenv(envPrefix + "DEPLOYMENT"))
	if deployment != remedy.Compose && deployment != remedy.ComposeMachines {
		return
	}
	// Those files replace Docker's NO_PROXY, and Go then ignores its no_proxy, which may name an S3 server.
	exceptions := []string{os.Getenv("NO_PROXY"), os.Getenv("no_proxy")}
	if deployment == remedy.Compose { // The nodes' IP addresses are on the container's networks.
		networks, _ := net.InterfaceAddrs() // Their names are exempt without this.
		for _, network := range networks {
			exceptions = append(exceptions, network.String())
		}
	}
	_ = os.Setenv("NO_PROXY", strings.Join(exceptions, ",")) // It fails only for an invalid name or a NUL.
}

// connectToMember returns a client for an address that the cluster has reported. chosen is the user's address.
func connectToMember(opts client.Options, chosen, member string) (*client.Client, error) {
	return proxyRule(http.ProxyFromEnvironment).forMember(opts, chosen, member).New(member)
}

// proxyRule returns the proxy for a request, or nil.
type proxyRule func(*http.Request) (*url.URL, error)

// forMember exempts a member from the proxy if the user's address is exempt. NO_PROXY cannot be expected to list it.
func (rule proxyRule) forMember(opts client.Options, chosen, member string) client.Options {
	hasTLS := opts.TLS != nil
	if rule.applies(member, hasTLS) && !rule.applies(chosen, hasTLS) {
		opts.HTTP = nodehttp.Direct(opts.TLS)
	}
	return opts
}

// applies reports whether there is a proxy for a node's URL or HOST:PORT.
func (rule proxyRule) applies(addr string, hasTLS bool) bool {
	u, err := url.Parse(nodehttp.WithScheme(addr, hasTLS))
	if err != nil {
		return false // The client reports that.
	}
	proxy, _ := rule(&http.Request{URL: u})
	return proxy != nil
}
