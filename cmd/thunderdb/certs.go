package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/internal/base/unexpanded"
	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
)

func newCertsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "certs COMMAND",
		Short: "Create TLS certificates for a cluster",
		Long: `Certs creates a certificate authority (CA), certificates signed by it, and a cluster token
in --dir. Keep ca.key off the nodes: anyone who has it can issue node and client certificates.
Certificates are valid for a year. To rotate one, create a new one with a different --out
and replace the node's files. The node reloads them without a restart.`,
		Example: `  thunderdb certs ca
  thunderdb certs node 10.0.0.1 10.0.0.2 10.0.0.3
  thunderdb certs client`,
		Args: cobra.ArbitraryArgs, // noCommand rejects them.
		RunE: noCommand,
	}
	dir := cmd.PersistentFlags().String("dir", "certs", "`DIR` for certificates and keys")
	cmd.AddCommand(newCACommand(dir), newCertCommand(dir, &cobra.Command{
		Use:   "node [HOST ...]",
		Short: "Create a node certificate",
		Long: `Node creates a node certificate. List every IP address and host name that clients connect
to. Loopback is always included, and connections between nodes need no names. Nodes can
share a certificate; use --out to give each its own.`,
		Example: "  thunderdb certs node 10.0.0.1 10.0.0.2 db.example.org\n  thunderdb certs node --out n1 10.0.0.1",
		Args:    cobra.ArbitraryArgs,
	}, tlsconn.CertDir.MakeNode), newCertCommand(dir, &cobra.Command{
		Use:     "client",
		Short:   "Create a client certificate for mTLS",
		Long:    "Client creates a client certificate, which nodes require with --tls-client-auth (mTLS).",
		Example: "  thunderdb certs client --out alice",
		Args:    cobra.NoArgs,
	}, func(d tlsconn.CertDir, name string, _ []string) error { return d.MakeClient(name) }))
	return cmd
}

func newCACommand(dir *string) *cobra.Command {
	return &cobra.Command{
		Use:     "ca",
		Short:   "Create a certificate authority and a cluster token",
		Example: "  thunderdb certs ca",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := unexpanded.CheckDir(*dir); err != nil {
				return usageError{fmt.Errorf("--dir %q: %w", *dir, err)}
			}
			d := tlsconn.CertDir(*dir)
			if err := d.MakeCA(); err != nil {
				return err
			}
			files := d.Files("ca")
			cmd.PrintErrf("created %s, %s and %s\n", files.Cert, files.Key, d.Token())
			return nil
		},
	}
}

// newCertCommand adds the --out flag to cmd, and makes it issue a certificate by calling create.
func newCertCommand(dir *string, cmd *cobra.Command, create func(d tlsconn.CertDir, name string, args []string) error) *cobra.Command {
	out := cmd.Flags().String("out", cmd.Name(), "base name of the .crt and .key files")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *out == "" || *out == "ca" {
			return usageError{fmt.Errorf("--out %q: want a file name other than ca", *out)}
		}
		d := tlsconn.CertDir(*dir)
		if err := create(d, *out, args); err != nil {
			return err
		}
		files := d.Files(*out)
		pair, err := files.ReadPair()
		if err != nil {
			return err
		}
		cmd.PrintErrf("created %s and %s, valid until %s\n", files.Cert, files.Key, pair.Leaf.NotAfter.Format("2006-01-02"))
		return nil
	}
	return cmd
}
