package server

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
)

// TLS configures TLS for clients and between nodes, and requires Config.Token. The zero value
// disables it. The files are PEM, as created by thunderdb certs, and are reloaded on change.
type TLS struct {
	CA   string // file of the cluster's CA certificates
	Cert string // file of the node's certificate
	Key  string // file of the node's private key
	// ClientAuth requires clients to present a certificate signed by the CA (mTLS).
	ClientAuth bool
	// Optional also accepts plaintext connections, while TLS is enabled node by node.
	Optional bool
	// MinVersion is the oldest version of TLS that clients may use: "1.2", or by default "1.3". Nodes always use
	// 1.3 with each other.
	MinVersion string
}

// check validates the TLS settings, which require all three files and a cluster token.
func (t *TLS) check(token string, name settingNames) error {
	switch {
	case *t == TLS{}:
		return nil
	case !slices.Contains([]string{"", "1.2", "1.3"}, t.MinVersion):
		return fmt.Errorf("%s %q: want 1.2 or 1.3", name("TLS.MinVersion"), t.MinVersion)
	case t.MinVersion != "" && t.Cert == "":
		return fmt.Errorf("%s is for a node with TLS: it needs %s, %s and %s", name("TLS.MinVersion"), name("TLS.CA"), name("TLS.Cert"), name("TLS.Key"))
	case t.CA == "" || t.Cert == "" || t.Key == "":
		return fmt.Errorf("TLS needs %s, %s and %s: create the files with thunderdb certs", name("TLS.CA"), name("TLS.Cert"), name("TLS.Key"))
	case token == "":
		return fmt.Errorf("TLS needs %s, too, to encrypt gossip: thunderdb certs ca writes one to certs/token", name("Token"))
	}
	return nil
}

// open loads the certificates and key. It returns nil if TLS is disabled.
func (t *TLS) open(logger hclog.Logger, name settingNames) (*tlsconn.TLS, error) {
	if *t == (TLS{}) {
		return nil, nil
	}
	opened, err := tlsconn.New(tlsconn.Config{
		Files: tlsconn.CertFiles{CA: t.CA, Cert: t.Cert, Key: t.Key}, ClientAuth: t.ClientAuth, Optional: t.Optional, Logger: logger,
		AllowTLS12: t.MinVersion == "1.2", VersionSetting: name("TLS.MinVersion"),
	})
	if err != nil {
		return nil, fmt.Errorf("load the TLS files: %w", err)
	}
	return opened, nil
}

// warnOfUncertifiedAddresses logs one warning if the certificate lacks an address on which the node serves clients.
// It says nothing if clients probably connect to a name, or to another address that is forwarded to the node.
func (i *instance) warnOfUncertifiedAddresses() {
	if i.tls == nil || i.tls.HasDNSNames() {
		return
	}
	advertised, _, _ := net.SplitHostPort(i.announced.http)
	forwarded := advertised != i.bound.http.Addr().String() && !i.bound.http.Addr().IsUnspecified()
	if forwarded && i.tls.ValidFor(advertised) {
		return
	}
	var missing []string
	for _, listener := range []netip.AddrPort{i.bound.http, i.bound.redis, i.bound.sentinel, i.bound.cluster} {
		if !listener.IsValid() || listener.Addr().IsUnspecified() {
			continue
		}
		ip := listener.Addr().WithZone("").String()
		if !i.tls.ValidFor(ip) && !slices.Contains(missing, ip) {
			missing = append(missing, ip)
		}
	}
	if len(missing) > 0 {
		i.Logger.Warn("the TLS certificate lacks this node's address, so clients that connect to it cannot verify the node; "+
			"issue one that includes the address with thunderdb certs node", "address", strings.Join(missing, " "), "file", i.TLS.Cert)
	}
}
