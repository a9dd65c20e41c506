package server

import (
	"fmt"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/certs"
	"github.com/thunderdb/thunderdb/internal/tlsconn"
)

// TLS has a node speak TLS, with clients and with other nodes. Its files are in PEM, as
// thunderdb certs makes them. They are read again when they change. The zero TLS is none.
type TLS struct {
	CA   string // file with the CAs of the cluster
	Cert string // file with the certificate of the node
	Key  string // file with its key
	// ClientAuth has clients show a certificate of the CA.
	ClientAuth bool
	// Optional takes connections without TLS, too. It is for the time in which a cluster
	// changes to TLS, one node after the other.
	Optional bool
}

// check returns what is wrong beside a token.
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

// open reads the files. It returns nil for no TLS.
func (t *TLS) open(logger hclog.Logger) (*tlsconn.TLS, error) {
	if *t == (TLS{}) {
		return nil, nil
	}
	opened, err := tlsconn.New(tlsconn.Config{
		Files: certs.Files{CA: t.CA, Cert: t.Cert, Key: t.Key}, ClientAuth: t.ClientAuth, Optional: t.Optional, Logger: logger,
	})
	if err != nil {
		return nil, fmt.Errorf("read the files for TLS: %w", err)
	}
	return opened, nil
}
