package tlsconn

import "slices"

// ValidFor reports whether the node's certificate is valid for an IP address or a host name.
func (t *TLS) ValidFor(host string) bool {
	return t.current().cert.VerifyHostname(host) == nil
}

// HasDNSNames reports whether the node's certificate has DNS names apart from those that every node's has.
func (t *TLS) HasDNSNames() bool {
	return slices.ContainsFunc(t.current().cert.DNSNames, func(name string) bool { return name != NodeName && name != "localhost" })
}
