package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
	"github.com/thunderdb/thunderdb/server"
)

// The flags of all commands for TLS. Nodes and clients have the same.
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

// tlsFiles returns the files that a command was given.
func tlsFiles(cmd *cobra.Command) (files tlsconn.CertFiles, err error) {
	for name, file := range map[string]*string{tlsCA: &files.CA, tlsCert: &files.Cert, tlsKey: &files.Key} {
		if *file, err = cmd.Flags().GetString(name); err != nil {
			return files, err
		}
		if *file == "" && cmd.Flags().Changed(name) {
			return files, usageError{fmt.Errorf("--%s is empty", name)} // and not a wish to speak without
		}
	}
	return files, nil
}

// setSecrets gives a node the token and the files that a command was given.
func setSecrets(cmd *cobra.Command, cfg *server.Config) error {
	token, err := nodeTokenOf(cmd)
	if err != nil {
		return err
	}
	files, err := tlsFiles(cmd)
	cfg.Token, cfg.TLS.CA, cfg.TLS.Cert, cfg.TLS.Key = token, files.CA, files.Cert, files.Key
	return err
}

// withSecrets gives a client the token and the files that a command was given.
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

// clientTLS returns how a client speaks TLS, nil if there are no files for it.
func clientTLS(files tlsconn.CertFiles) (*tls.Config, error) {
	if files == (tlsconn.CertFiles{}) {
		return nil, nil
	}
	cfg := &tls.Config{MinVersion: tls.VersionTLS13}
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

// tlsAdvice returns what to do about an error of TLS, "" for others.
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
	if alert := (*net.OpError)(nil); errors.As(err, &alert) && alert.Op == "remote error" {
		return "the node requires a client certificate from its CA (mTLS); pass --tls-cert and --tls-key"
	}
	return ""
}
