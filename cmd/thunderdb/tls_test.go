package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
)

// What three commands make is enough for a cluster with mutual TLS, and for its clients. Whoever
// lacks some of it is told what.
func TestTLS(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "certs")
	for _, args := range [][]string{{"ca"}, {"node"}, {"client"}} {
		var said strings.Builder
		if code := run(t.Context(), append([]string{"certs", "--dir", dir}, args...), nil, io.Discard, &said); code != exitDone {
			t.Fatalf("%s: %d, %s", args, code, &said)
		}
	}
	file := func(name string) string { return filepath.Join(dir, name) }
	pairs := filepath.Join(t.TempDir(), "pairs")
	if err := os.WriteFile(pairs, []byte("greeting good morning\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	token, ca := []string{"--token", "@" + file("token")}, []string{"--tls-ca", file("ca.crt")}
	node := append(append([]string{
		"serve", "--store", "memory", "--http", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--peer", "127.0.0.1:0",
		"--tls-cert", file("node.crt"), "--tls-key", file("node.key"), "--tls-client-auth",
	}, token...), ca...)
	first := start(t, append(node, "--name", "first", "--data", pairs)...)
	addr := first.await(first.stderr, `serving: .*http=(\S+)`)[0]
	first.await(first.stderr, `loaded: .*stored=1`)

	client := append(append([]string{"--tls-cert", file("client.crt"), "--tls-key", file("client.key")}, token...), ca...)
	command := func(args ...string) (stdout, stderr string, code int) {
		var out, said strings.Builder
		code = run(t.Context(), args, strings.NewReader(""), &out, &said)
		return out.String(), said.String(), code
	}
	status, said, _ := command(append(client, "status", "-o", "json", "--addr", addr)...)
	_, gossip, _ := strings.Cut(status, `"gossip":"`)
	gossip, _, _ = strings.Cut(gossip, `"`)
	if gossip == "" {
		t.Fatalf("%s%s", status, said)
	}
	second := start(t, append(node, "--name", "second", "--join", gossip)...)
	its := second.await(second.stderr, `serving: .*http=(\S+)`)[0]
	second.await(second.stderr, `ready: `)
	for _, args := range [][]string{{"health"}, {"get", "greeting"}} {
		if _, said, code := command(append(append(client, "--addr", its), args...)...); code != exitDone {
			t.Errorf("%s: %d, %s", args, code, said)
		}
	}
	for want, args := range map[string][]string{
		"requires TLS: use https://": {"--addr", addr},
		"--tls-ca":                   {"--addr", "https://" + addr},
		"--tls-cert and --tls-key":   append(ca, "--addr", addr),
		"--tls-ca is empty":          {"--tls-ca", ""},
		"no such file":               {"--tls-ca", file("missing")},
		"must be given together":     {"--tls-cert", file("client.crt")},
	} {
		if _, said, code := command(append(append(args, token...), "get", "greeting")...); code == exitDone || !strings.Contains(said, want) {
			t.Errorf("%s: %d, %s; want %q", args, code, said, want)
		}
	}
	if _, said, code := command(append(client, "leave", "--addr", its)...); code != exitDone {
		t.Errorf("leave: %d, %s", code, said)
	}
}

// Who reaches a node by an address that its certificate lacks is told what to do.
func TestUnnamedAddress(t *testing.T) {
	t.Parallel()
	srv := httptest.NewTLSServer(http.NotFoundHandler())
	defer srv.Close()
	ca := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	_, port, _ := strings.Cut(srv.Listener.Addr().String(), ":")
	var said strings.Builder
	code := run(t.Context(), []string{"get", "k", "--tls-ca", ca, "--addr", "localhost:" + port}, nil, io.Discard, &said)
	if code != exitFailed || !strings.Contains(said.String(), "thunderdb certs node") {
		t.Errorf("%d, %s", code, &said)
	}
}

// Who has a wrong certificate is told which one to make.
func TestTLSAdvice(t *testing.T) {
	t.Parallel()
	for want, err := range map[string]error{
		"a new certificate":        x509.CertificateInvalidError{Reason: x509.Expired},
		"issue a node certificate": x509.HostnameError{Certificate: &x509.Certificate{}, Host: tlsconn.NodeName},
		"for this address":         x509.HostnameError{Certificate: &x509.Certificate{}, Host: "10.0.0.1"},
		"the node's CA":            x509.UnknownAuthorityError{},
	} {
		if got := tlsAdvice(fmt.Errorf("dial: %w", err)); !strings.Contains(got, want) {
			t.Errorf("%T: %q, want %q in it", err, got, want)
		}
	}
}

func TestCommandsAcceptTLS12AndAdviseOnlyForTheirAlert(t *testing.T) {
	t.Parallel()
	dir := tlsconn.CertDir(t.TempDir())
	if err := errors.Join(dir.MakeCA(), dir.MakeNode("node", nil), dir.MakeClient("client")); err != nil {
		t.Fatal(err)
	}
	pair, err := dir.Files("node").ReadPair()
	if err != nil {
		t.Fatal(err)
	}
	own := dir.Files("client")
	withCert := []string{"--tls-cert", own.Cert, "--tls-key", own.Key}
	for name, c := range map[string]struct {
		proxy *tls.Config
		args  []string
		want  string // the end of the output
	}{
		"TLS 1.2":               {&tls.Config{MaxVersion: tls.VersionTLS12}, nil, "value"},
		"TLS 1.1":               {&tls.Config{MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11}, nil, "protocol version not supported"},
		"no common cipher":      {&tls.Config{MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_RSA_WITH_RC4_128_SHA}}, nil, "handshake failure"},
		"a missing certificate": {&tls.Config{ClientAuth: tls.RequireAnyClientCert}, nil, "(mTLS); pass --tls-cert and --tls-key"},
		"a refused certificate": {
			&tls.Config{MaxVersion: tls.VersionTLS12, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: x509.NewCertPool()},
			withCert, "a valid certificate from its CA with --tls-cert and --tls-key",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("ThunderDB-Node", "n1")
				io.WriteString(w, "value")
			}))
			proxy.Config.ErrorLog = log.New(io.Discard, "", 0)
			proxy.TLS = c.proxy
			proxy.TLS.Certificates = []tls.Certificate{pair}
			proxy.StartTLS()
			defer proxy.Close()
			var out strings.Builder
			run(t.Context(), append([]string{"get", "k", "--tls-ca", own.CA, "--addr", proxy.URL}, c.args...), nil, &out, &out)
			if !strings.HasSuffix(strings.TrimSpace(out.String()), c.want) {
				t.Errorf("got %q, want it to end with %q", &out, c.want)
			}
		})
	}
}
