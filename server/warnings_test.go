package server

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
)

func TestWarningsReachOtherNodesAndMetrics(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := tlsconn.CertDir(t.TempDir())
	check(errors.Join(dir.MakeCA(), dir.MakeNode("n1", nil), dir.MakeNode("n2", nil)))
	ca, err := dir.Files("ca").ReadPair()
	check(err)
	soon := time.Now().AddDate(0, 0, 5)
	for _, name := range []string{"ca", "n1"} { // reissue with a short lifetime
		pair, err := dir.Files(name).ReadPair()
		check(err)
		pair.Leaf.NotAfter = soon
		der, err := x509.CreateCertificate(rand.Reader, pair.Leaf, ca.Leaf, pair.Leaf.PublicKey, ca.PrivateKey)
		check(err)
		check(os.WriteFile(dir.Files(name).Cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	}
	token := rand.Text() + rand.Text()
	run := func(cfg Config) *Server {
		files := dir.Files(cfg.Name)
		cfg.Token, cfg.TLS, cfg.Store.Discard = token, TLS{CA: files.CA, Cert: files.Cert, Key: files.Key}, true
		s, err := New(cfg)
		check(err)
		done := make(chan error, 1)
		go func() { done <- s.Run(t.Context()) }()
		t.Cleanup(func() { check(<-done) })
		check(s.AwaitReady(t.Context()))
		return s
	}
	n1 := run(Config{Name: "n1", BackupErr: func() error { return errors.New("backups fail") }})
	n2 := run(Config{Name: "n2", Cluster: Cluster{Join: []string{n1.GossipAddr()}}})
	roots, err := dir.Files("ca").ReadCA()
	check(err)
	db, err := client.Options{Token: token, TLS: &tls.Config{RootCAs: roots}}.New(n2.HTTPAddr())
	check(err)
	defer db.Close()

	status, err := db.Cluster(t.Context())
	check(err)
	for _, want := range []string{"CA certificate of n1 and n2 expires", "TLS certificate of n1 expires", "backups fail"} {
		if !slices.ContainsFunc(status.Problems, func(p client.Fault) bool { return p.Warning != "" && strings.Contains(p.What, want) }) {
			t.Errorf("no warning %q in %+v", want, status.Problems)
		}
	}
	scraped, err := db.Document(t.Context(), "/metrics")
	check(err)
	if want := fmt.Sprintf("thunderdb_tls_ca_certificate_expiry_timestamp_seconds %g\n", float64(soon.Unix())); !strings.Contains(string(scraped), want) {
		t.Errorf("no %q in the metrics", want)
	}
}
