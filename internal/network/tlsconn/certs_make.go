package tlsconn

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// The validity periods, in years, of a CA and of the certificates that it signs.
const (
	yearsOfCA   = 10
	yearsOfCert = 1
)

// CertDir is a directory that holds a cluster's token and certificates. Each certificate is stored as NAME.crt
// and NAME.key, and the CA's name is "ca". Existing files are never overwritten.
type CertDir string

// Files returns the files of the certificate called name.
func (d CertDir) Files(name string) CertFiles {
	return CertFiles{CA: d.path("ca.crt"), Cert: d.path(name + ".crt"), Key: d.path(name + ".key")}
}

// Token returns the path of the token file.
func (d CertDir) Token() string { return d.path("token") }

func (d CertDir) path(name string) string { return filepath.Join(string(d), name) }

// MakeCA creates the directory, a CA and a cluster token.
func (d CertDir) MakeCA() error {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return err
	}
	if err := absent(d.Token()); err != nil {
		return err
	}
	ca := template("ThunderDB CA", yearsOfCA)
	ca.IsCA = true
	ca.BasicConstraintsValid = true
	ca.MaxPathLenZero = true
	ca.KeyUsage = x509.KeyUsageCertSign
	if err := d.make("ca", ca, ca, nil); err != nil {
		return err
	}
	return os.WriteFile(d.Token(), []byte(rand.Text()+rand.Text()+"\n"), 0o600)
}

// MakeNode creates a node certificate, which several nodes may share. It is valid for localhost and for hosts,
// the IP addresses or DNS names that clients connect to.
func (d CertDir) MakeNode(name string, hosts []string) error {
	node := template(name, yearsOfCert)
	node.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	node.DNSNames = []string{NodeName, "localhost"}
	node.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}
	for _, host := range hosts {
		ip := net.ParseIP(host)
		switch {
		case ip != nil:
			node.IPAddresses = append(node.IPAddresses, ip)
		case host == "" || strings.ContainsAny(host, " ,:/[]"):
			return fmt.Errorf("%q: want an IP address or host name without a port, such as 10.0.0.5 or db1.example.org", host)
		default:
			node.DNSNames = append(node.DNSNames, host)
		}
	}
	return d.sign(name, node)
}

// MakeClient creates a client certificate.
func (d CertDir) MakeClient(name string) error {
	client := template(name, yearsOfCert)
	client.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	return d.sign(name, client)
}

func template(name string, years int) *x509.Certificate {
	now := time.Now()
	return &x509.Certificate{
		Subject:   pkix.Name{Organization: []string{"ThunderDB"}, CommonName: name},
		NotBefore: now.Add(-time.Hour), // the clocks of other machines may be behind
		NotAfter:  now.AddDate(years, 0, 0),
		KeyUsage:  x509.KeyUsageDigitalSignature,
	}
}

// sign creates a key and a certificate signed by the directory's CA. The certificate expires no later than the
// CA.
func (d CertDir) sign(name string, cert *x509.Certificate) error {
	ca, err := d.Files("ca").ReadPair()
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("no CA found; create one with thunderdb certs ca: %w", err)
	}
	if err != nil {
		return err
	}
	if ca.Leaf.NotAfter.Before(cert.NotAfter) {
		cert.NotAfter = ca.Leaf.NotAfter
	}
	return d.make(name, cert, ca.Leaf, ca.PrivateKey)
}

// make generates a key, and writes it with its certificate. signer is parent's private key, or nil for a
// self-signed certificate.
func (d CertDir) make(name string, cert, parent *x509.Certificate, signer crypto.PrivateKey) error {
	files := d.Files(name)
	if err := absent(files.Cert, files.Key); err != nil {
		return err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	if signer == nil {
		signer = key
	}
	signed, err := x509.CreateCertificate(rand.Reader, cert, parent, key.Public(), signer)
	if err != nil {
		return err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	if err := os.WriteFile(files.Key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), 0o600); err != nil {
		return err
	}
	return os.WriteFile(files.Cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed}), 0o644)
}

// absent returns an error if any of the files exists.
func absent(files ...string) error {
	for _, file := range files {
		if _, err := os.Lstat(file); err == nil {
			return fmt.Errorf("%s already exists; move it, or choose another name or directory", file)
		}
	}
	return nil
}
