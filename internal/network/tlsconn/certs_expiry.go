package tlsconn

import (
	"crypto/x509"
	"encoding/pem"
	"time"
)

// CAExpiry returns the earliest expiry among the CAs in f.CA and the intermediates in f.Cert.
// Every CA counts, because clients or other nodes may depend on one that this node does not use.
func (f CertFiles) CAExpiry() (time.Time, error) {
	var first time.Time
	for _, file := range []string{f.CA, f.Cert} {
		text, err := readPEM(file, "certificate")
		if err != nil {
			return time.Time{}, err
		}
		for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
			cert, err := x509.ParseCertificate(block.Bytes)
			if err != nil || (file != f.CA && !cert.IsCA) {
				continue // a key or the leaf; version 1 roots have no CA flag
			}
			if first.IsZero() || cert.NotAfter.Before(first) {
				first = cert.NotAfter
			}
		}
	}
	return first, nil
}
