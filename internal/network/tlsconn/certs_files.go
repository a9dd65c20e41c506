package tlsconn

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
)

// The code in certs*.go creates and loads a cluster's certificates.
//
// Each cluster has its own certificate authority (CA). A certificate that the CA has signed identifies a node if
// it contains NodeName, and otherwise a client.

// NodeName is the DNS name that marks a certificate as a node's. Nodes verify this name when they connect to each
// other, so their certificates need not list their addresses. No public CA issues certificates under .internal.
const NodeName = "node.thunderdb.internal"

// CertFiles holds the paths of PEM files.
type CertFiles struct {
	CA   string // one or more trusted CA certificates
	Cert string // the certificate, followed by any intermediates
	Key  string // the certificate's private key
}

// ReadCA loads the trusted certificates from f.CA.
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

// ReadPair loads the certificate and private key from f.Cert and f.Key.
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

// ReadNode loads a node's certificate and the CA pool. It fails unless the certificate is valid for a node under
// that CA.
func (f CertFiles) ReadNode() (tls.Certificate, *x509.CertPool, error) {
	ca, err := f.ReadCA()
	if err != nil {
		return tls.Certificate{}, nil, err
	}
	pair, err := f.ReadPair()
	if err != nil {
		return tls.Certificate{}, nil, err
	}
	intermediates := x509.NewCertPool()
	for _, der := range pair.Certificate[1:] {
		if cert, err := x509.ParseCertificate(der); err == nil { // Verify fails below if it needs a malformed one.
			intermediates.AddCert(cert)
		}
	}
	for _, use := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} { // A node both accepts and dials.
		_, err := pair.Leaf.Verify(x509.VerifyOptions{
			DNSName: NodeName, Roots: ca, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{use},
		})
		if err != nil {
			return tls.Certificate{}, nil, fmt.Errorf("%s is not a valid node certificate for the CA in %s: %w", f.Cert, f.CA, err)
		}
	}
	return pair, ca, nil
}
