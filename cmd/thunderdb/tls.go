package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
	"github.com/thunderdb/thunderdb/server"
)

// The names of the global TLS flags, which apply to both nodes and client commands.
const (
	tlsCA   = "tls-ca"
	tlsCert = "tls-cert"
	tlsKey  = "tls-key"
)

func addTLSFlags(f *pflag.FlagSet) {
	f.String(tlsCA, "", "enable TLS and trust the CA certificates in `FILE` (see thunderdb certs)")
	f.String(tlsCert, "", "`FILE` with the certificate of this node or client")
	f.String(tlsKey, "", "`FILE` with the private key for --tls-cert")
}

// tlsFiles returns the paths given by the TLS flags.
func tlsFiles(cmd *cobra.Command) (files tlsconn.CertFiles, err error) {
	for name, file := range map[string]*string{tlsCA: &files.CA, tlsCert: &files.Cert, tlsKey: &files.Key} {
		if *file, err = cmd.Flags().GetString(name); err != nil {
			return files, err
		}
		if *file == "" && cmd.Flags().Changed(name) {
			return files, usageError{fmt.Errorf("--%s is empty", name)} // An empty path must not silently disable TLS.
		}
	}
	return files, nil
}

// setSecrets copies the token and TLS flags into a node's configuration.
func setSecrets(cmd *cobra.Command, cfg *server.Config) error {
	token, err := nodeTokenOf(cmd)
	if err != nil {
		return err
	}
	files, err := tlsFiles(cmd)
	cfg.Token = token
	cfg.TLS.CA = files.CA
	cfg.TLS.Cert = files.Cert
	cfg.TLS.Key = files.Key
	return err
}

// withSecrets returns opts with the token and the TLS configuration from the command's flags.
func withSecrets(cmd *cobra.Command, opts client.Options) (client.Options, error) {
	token, err := tokenOf(cmd)
	if err != nil {
		return opts, err
	}
	files, err := tlsFiles(cmd)
	if err != nil {
		return opts, err
	}
	opts.Token = token
	opts.TLS, err = clientTLS(files)
	return opts, err
}

// clientTLS builds a client's TLS configuration from files. It returns nil if no files are given.
func clientTLS(files tlsconn.CertFiles) (*tls.Config, error) {
	if files == (tlsconn.CertFiles{}) {
		return nil, nil
	}
	cfg := &tls.Config{MinVersion: tls.VersionTLS12} // A proxy may have nothing newer.
	var err error
	if files.CA != "" {
		if cfg.RootCAs, err = files.ReadCA(); err != nil {
			return nil, fmt.Errorf("--%s: %w", tlsCA, err)
		}
	}
	switch {
	case files.Cert == "" && files.Key == "":
	case files.Cert == "" || files.Key == "":
		return nil, usageError{fmt.Errorf("--%s and --%s must be given together", tlsCert, tlsKey)}
	default:
		pair, err := files.ReadPair()
		if err != nil {
			return nil, fmt.Errorf("--%s and --%s: %w", tlsCert, tlsKey, err)
		}
		cfg.Certificates = []tls.Certificate{pair}
	}
	return cfg, nil
}

// tlsAdvice returns a hint on how to fix a TLS error, or "" for any other error.
func tlsAdvice(err error) string {
	if unknown := (x509.UnknownAuthorityError{}); errors.As(err, &unknown) {
		return "pass the node's CA certificate with --tls-ca"
	}
	if invalid := (x509.CertificateInvalidError{}); errors.As(err, &invalid) && invalid.Reason == x509.Expired {
		return "issue a new certificate with thunderdb certs, or correct this machine's clock"
	}
	if host := (x509.HostnameError{}); errors.As(err, &host) {
		if host.Host == tlsconn.NodeName {
			return "issue a node certificate with thunderdb certs node"
		}
		return "issue a certificate for this address with thunderdb certs node HOST"
	}
	switch {
	case receivedAlert(err, alertCertificateRequired):
		return "the node requires a client certificate from its CA (mTLS); pass --tls-cert and --tls-key"
	case receivedAlert(err, alertBadCertificate, alertCertificateExpired, alertUnknownCA):
		return "the server did not accept this client; pass a valid certificate from its CA with --tls-cert and --tls-key"
	}
	return ""
}

// The alerts with which a server refuses a client's certificate (RFC 8446, section 6).
const (
	alertBadCertificate      tls.AlertError = 42
	alertCertificateExpired  tls.AlertError = 45
	alertUnknownCA           tls.AlertError = 48
	alertCertificateRequired tls.AlertError = 116
)

// receivedAlert reports whether err is one of the alerts, sent by the server. crypto/tls does not export the type of
// a received alert, so only its text can be compared.
func receivedAlert(err error, alerts ...tls.AlertError) bool {
	received, ok := errors.AsType[*net.OpError](err)
	if !ok || received.Op != "remote error" {
		return false
	}
	return slices.ContainsFunc(alerts, func(alert tls.AlertError) bool { return alert.Error() == received.Err.Error() })
}
