package tlsconn

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
)

// The code in certs*.go makes the certificates of a cluster, and reads them.
//
// A cluster has a certificate authority (CA) of its own. A certificate of it belongs to a node
// if it carries NodeName, else to a client.

// NodeName is the DNS name by which a certificate says that it is a node's. Nodes dial each
// other by it, so their certificates need not name their addresses. No public CA vouches for a
// name below .internal.
const NodeName = "node.thunderdb.internal"

// CertFiles names files in PEM.
type CertFiles struct {
	CA   string // one or more CAs: a certificate is good if any of them has signed it
	Cert string // a certificate, followed by those between it and the CA
	Key  string // its private key
}

// ReadCA returns the certificates in the file CA.
func (f CertFiles) ReadCA() (*x509.CertPool, error) {
	text, err := readPEM(f.CA, "certificate")
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s holds no valid X.509 certificate", f.CA)
	}
	return pool, nil
}

// ReadPair returns the certificate in the file Cert with its key.
func (f CertFiles) ReadPair() (tls.Certificate, error) {
	cert, err := readPEM(f.Cert, "certificate")
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := readPEM(f.Key, "private key")
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%s with %s: %w", f.Cert, f.Key, err)
	}
	return pair, nil
}

// ReadNode returns the certificate of a node, and the CA, if that vouches for it as a node's.
func (f CertFiles) ReadNode() (tls.Certificate, *x509.CertPool, error) {
	ca, err := f.ReadCA()
	if err != nil {
		return tls.Certificate{}, nil, err
	}
	pair, err := f.ReadPair()
	if err != nil {
		return tls.Certificate{}, nil, err
	}
	between := x509.NewCertPool()
	for _, der := range pair.Certificate[1:] {
		if cert, err := x509.ParseCertificate(der); err == nil { // else what needs it fails below
			between.AddCert(cert)
		}
	}
	for _, use := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} { // a node is both
		_, err := pair.Leaf.Verify(x509.VerifyOptions{
			DNSName: NodeName, Roots: ca, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{use},
		})
		if err != nil {
			return tls.Certificate{}, nil, fmt.Errorf("%s is not a valid node certificate for the CA in %s: %w", f.Cert, f.CA, err)
		}
	}
	return pair, ca, nil
}
