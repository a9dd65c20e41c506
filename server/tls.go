package server

import (
	"fmt"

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
}

// check validates the TLS settings, which require all three files and a cluster token.
func (t *TLS) check(token string, name settingNames) error {
	switch {
	case *t == TLS{}:
		return nil
	case t.CA == "" || t.Cert == "" || t.Key == "":
		return fmt.Errorf("TLS needs %s, %s and %s: create the files with thunderdb certs", name("TLS.CA"), name("TLS.Cert"), name("TLS.Key"))
	case token == "":
		return fmt.Errorf("TLS needs %s, too, to encrypt gossip: thunderdb certs ca writes one to certs/token", name("Token"))
	}
	return nil
}

// open loads the certificates and key. It returns nil if TLS is disabled.
func (t *TLS) open(logger hclog.Logger) (*tlsconn.TLS, error) {
	if *t == (TLS{}) {
		return nil, nil
	}
	opened, err := tlsconn.New(tlsconn.Config{
		Files: tlsconn.CertFiles{CA: t.CA, Cert: t.Cert, Key: t.Key}, ClientAuth: t.ClientAuth, Optional: t.Optional, Logger: logger,
	})
	if err != nil {
		return nil, fmt.Errorf("load the TLS files: %w", err)
	}
	return opened, nil
}
