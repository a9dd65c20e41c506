package tlsconn

import (
	"crypto/tls"
	"io"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

// handshake connects a client with a node's certificate to a port, and returns the port's log and the client's error.
func handshake(t *testing.T, cfg Config, port func(*TLS, net.Listener) net.Listener, client *tls.Config) (string, error) {
	t.Helper()
	var log strings.Builder
	cfg.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})
	cfg.VersionSetting = "--tls-min-version"
	node, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		if c, err := port(node, l).Accept(); err == nil {
			io.Copy(io.Discard, c)
			c.Close()
		}
	}()
	dials := node.current().dials
	client.RootCAs = dials.RootCAs
	client.Certificates = dials.Certificates
	client.ServerName = NodeName
	c, err := tls.Dial("tcp", l.Addr().String(), client)
	if err == nil {
		c.Close()
	}
	<-done
	return log.String(), err
}

func TestOnlyClientsMayUseTLS12AndTheLogSaysHow(t *testing.T) {
	t.Parallel()
	files := cluster(t).Files("node")
	for name, c := range map[string]struct {
		allow  bool
		port   func(*TLS, net.Listener) net.Listener
		newest uint16
		served bool
		advice string
	}{
		"1.3":               {false, (*TLS).Clients, tls.VersionTLS13, true, ""},
		"1.2":               {false, (*TLS).Clients, tls.VersionTLS12, false, "set --tls-min-version to 1.2"},
		"1.3, with 1.2 too": {true, (*TLS).Clients, tls.VersionTLS13, true, ""},
		"1.2, allowed":      {true, (*TLS).Clients, tls.VersionTLS12, true, ""},
		"1.1":               {true, (*TLS).Clients, tls.VersionTLS11, false, "--tls-min-version allows nothing older"},
		"1.3 from a peer":   {true, (*TLS).Peers, tls.VersionTLS13, true, ""},
		"1.2 from a peer":   {true, (*TLS).Peers, tls.VersionTLS12, false, ""},
	} {
		cfg := Config{Files: files, AllowTLS12: c.allow, ClientAuth: true}
		log, err := handshake(t, cfg, c.port, &tls.Config{MinVersion: tls.VersionTLS10, MaxVersion: c.newest})
		if (err == nil) != c.served || (log == "") != c.served {
			t.Errorf("%s: got %v and the log %q, want it served: %t", name, err, log, c.served)
		}
		if !strings.Contains(log, c.advice) || c.advice == "" && strings.Contains(log, "advice") {
			t.Errorf("%s: logged %q, want the advice %q", name, log, c.advice)
		}
	}
	if got := opened(t, Config{Files: files, AllowTLS12: true}).current().dials.MinVersion; got != tls.VersionTLS13 {
		t.Errorf("a node dials its peers with %s, want TLS 1.3", tls.VersionName(got))
	}
}

func TestTLS12NeedsAEADAndForwardSecrecy(t *testing.T) {
	t.Parallel()
	cfg := Config{Files: cluster(t).Files("node"), AllowTLS12: true}
	for _, suite := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		aead := strings.Contains(suite.Name, "_GCM_") || strings.Contains(suite.Name, "_POLY1305")
		strong := aead && strings.HasPrefix(suite.Name, "TLS_ECDHE_")
		if slices.Contains(tls12Ciphers, suite.ID) != strong {
			t.Errorf("%s: want it listed: %t", suite.Name, strong)
		}
		want := strong && strings.Contains(suite.Name, "_ECDSA_") // That is the type of the certificate's key.
		_, err := handshake(t, cfg, (*TLS).Clients, &tls.Config{MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{suite.ID}})
		if (err == nil) != want {
			t.Errorf("%s: got %v, want it served: %t", suite.Name, err, want)
		}
	}
}
