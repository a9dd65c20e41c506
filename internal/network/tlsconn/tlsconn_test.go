package tlsconn

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
)

// cluster returns a directory with a CA and the certificates node and client.
func cluster(t *testing.T) CertDir {
	t.Helper()
	d := CertDir(t.TempDir())
	for _, err := range []error{d.MakeCA(), d.MakeNode("node", nil), d.MakeClient("client")} {
		if err != nil {
			t.Fatal(err)
		}
	}
	return d
}

func opened(t *testing.T, cfg Config) *TLS {
	t.Helper()
	cfg.Logger = hclog.NewNullLogger()
	o, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// serve answers HTTP on a listener that wrap has made, and returns its address.
func serve(t *testing.T, wrap func(net.Listener) net.Listener) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "served") })}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(wrap(l)) }()
	t.Cleanup(func() { _ = server.Close(); <-ended })
	return l.Addr().String()
}

// ask asks for something over a connection that dial opens, and returns the answer's status
// and body.
func ask(t *testing.T, dial func(ctx context.Context, addr string) (net.Conn, error), addr string) (string, error) {
	t.Helper()
	transport := &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return dial(ctx, addr) }}
	defer transport.CloseIdleConnections()
	resp, err := (&http.Client{Transport: transport}).Get("http://" + addr)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return resp.Status + ": " + string(body), err
}

// by returns how a client dials that has these files.
func by(t *testing.T, f CertFiles) func(context.Context, string) (net.Conn, error) {
	t.Helper()
	ca, err := f.ReadCA()
	if err != nil {
		t.Fatal(err)
	}
	cfg := &tls.Config{RootCAs: ca, ServerName: "localhost"}
	if f.Cert != "" {
		pair, err := f.ReadPair()
		if err != nil {
			t.Fatal(err)
		}
		cfg.Certificates = []tls.Certificate{pair}
	}
	return func(ctx context.Context, addr string) (net.Conn, error) {
		return (&tls.Dialer{Config: cfg}).DialContext(ctx, "tcp", addr)
	}
}

const served = "200 OK: served"

// Only nodes of the cluster are served as nodes, and only its clients as clients if they are
// asked for certificates.
func TestWhoIsServed(t *testing.T) {
	t.Parallel()
	d, other := cluster(t), cluster(t)
	stranger := other.Files("node")
	stranger.CA = d.Files("ca").CA // it knows whom to trust
	old := func(ctx context.Context, addr string) (net.Conn, error) {
		return (&tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12}}).DialContext(ctx, "tcp", addr)
	}
	open := opened(t, Config{Files: d.Files("node")})
	mutual := opened(t, Config{Files: d.Files("node"), ClientAuth: true})
	for name, who := range map[string]struct {
		dial                   func(context.Context, string) (net.Conn, error)
		clients, mutual, peers bool
	}{
		"a node":              {open.Dial, true, true, true},
		"a client":            {by(t, d.Files("client")), true, true, false},
		"no certificate":      {by(t, CertFiles{CA: d.Files("ca").CA}), true, false, false},
		"one of another CA":   {by(t, stranger), true, false, false},
		"anybody, by TLS 1.2": {old, false, false, false},
		"nobody, without TLS": {(*TLS)(nil).Dial, false, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, port := range []struct {
				listener func(net.Listener) net.Listener
				want     bool
			}{{open.Clients, who.clients}, {mutual.Clients, who.mutual}, {open.Peers, who.peers}} {
				if got, err := ask(t, who.dial, serve(t, port.listener)); (got == served) != port.want {
					t.Errorf("%q, %v; want it served: %t", got, err, port.want)
				}
			}
		})
	}
	if _, err := ask(t, opened(t, Config{Files: other.Files("node")}).Dial, serve(t, open.Clients)); err == nil {
		t.Error("a node trusts one of another cluster")
	}
}

// Whoever speaks without TLS is told so; or served, while TLS is optional.
func TestPlain(t *testing.T) {
	t.Parallel()
	d := cluster(t)
	plain := (*TLS)(nil)
	only, optional := opened(t, Config{Files: d.Files("node")}), opened(t, Config{Files: d.Files("node"), Optional: true})
	if got, err := ask(t, plain.Dial, serve(t, only.Clients)); err != nil || !strings.Contains(got, "400") || !strings.Contains(got, "https://") {
		t.Errorf("%q, %v", got, err)
	}
	for name, pair := range map[string][2]*TLS{
		"plain to optional": {plain, optional}, "optional to plain": {optional, plain}, "optional to optional": {optional, optional},
		"optional to TLS": {optional, only}, "TLS to optional": {only, optional},
	} {
		if got, err := ask(t, pair[0].Dial, serve(t, pair[1].Peers)); got != served {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	if got, err := ask(t, only.Dial, serve(t, plain.Peers)); err == nil {
		t.Errorf("TLS to plain: %q", got)
	}
}

// Nobody has a node keep much before it knows him. Certificates of the usual size are no matter.
func TestLongHandshake(t *testing.T) {
	t.Parallel()
	d := cluster(t)
	addr := serve(t, opened(t, Config{Files: d.Files("node"), ClientAuth: true}).Clients)
	for size, want := range map[int]bool{8 << 10: true, 4 * maxHandshake: false} {
		pair, err := d.Files("client").ReadPair()
		if err != nil {
			t.Fatal(err)
		}
		for sent := 0; sent < size; sent += len(pair.Certificate[0]) {
			pair.Certificate = append(pair.Certificate, pair.Certificate[0])
		}
		dialer := &tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{pair}}}
		dial := func(ctx context.Context, addr string) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", addr) }
		if got, err := ask(t, dial, addr); (got == served) != want {
			t.Errorf("certificates of %d bytes: %q, %v; want them taken: %t", size, got, err, want)
		}
	}
}

// Nor does he have it keep more after the handshake, by a message of TLS that does not end.
func TestLongMessage(t *testing.T) {
	t.Parallel()
	d := cluster(t)
	raw, err := net.Dial("tcp", serve(t, opened(t, Config{Files: d.Files("node")}).Clients))
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	var secrets strings.Builder
	client := tls.Client(raw, &tls.Config{InsecureSkipVerify: true, KeyLogWriter: &secrets})
	if err := client.Handshake(); err != nil {
		t.Fatal(err)
	}
	seal := sealer(t, client.ConnectionState().CipherSuite, secrets.String())
	message := append([]byte{24, 0, 0xff, 0xff}, make([]byte, 1<<14-4)...) // a KeyUpdate of 64 KiB
	for range 3 {
		if _, err := raw.Write(seal(message)); err != nil {
			t.Fatal(err)
		}
	}
	_ = raw.SetReadDeadline(time.Now().Add(5 * time.Minute))
	if _, err := io.Copy(io.Discard, raw); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the node waits for the rest")
	}
}

// sealer returns what encrypts the records of a client with parts of handshakes (RFC 8446,
// sections 5.2 and 7.3), by the secrets that crypto/tls logs.
func sealer(t *testing.T, suite uint16, secrets string) func([]byte) []byte {
	t.Helper()
	_, line, _ := strings.Cut(secrets, "CLIENT_TRAFFIC_SECRET_0 ")
	secret, err := hex.DecodeString(strings.Fields(line)[1])
	if err != nil {
		t.Fatal(err)
	}
	newHash, keySize := sha256.New, 16
	switch suite {
	case tls.TLS_AES_256_GCM_SHA384:
		newHash, keySize = sha512.New384, 32
	case tls.TLS_CHACHA20_POLY1305_SHA256:
		t.Skip("this machine has no AES, and the test nothing else")
	}
	expand := func(label string, size int) []byte {
		info := append([]byte{0, byte(size), byte(len("tls13 " + label))}, "tls13 "+label+"\x00"...)
		out, err := hkdf.Expand(newHash, secret, string(info), size)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	block, err := aes.NewCipher(expand("key", keySize))
	if err != nil {
		t.Fatal(err)
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		t.Fatal(err)
	}
	nonce, number := expand("iv", 12), byte(0)
	return func(message []byte) []byte {
		size := len(message) + 1 + aead.Overhead()
		head := []byte{23, 3, 3, byte(size >> 8), byte(size)}
		own := slices.Clone(nonce)
		own[11] ^= number
		number++
		return append(head, aead.Seal(nil, own, append(slices.Clone(message), recordHandshake), head)...)
	}
}

// Certificates and CAs are replaced under a running node, and files that are wrong for a while do
// no harm.
func TestFilesAreReadAgain(t *testing.T) {
	t.Parallel()
	old, next := cluster(t), cluster(t)
	f := CertFiles{CA: filepath.Join(t.TempDir(), "ca"), Cert: filepath.Join(t.TempDir(), "cert"), Key: filepath.Join(t.TempDir(), "key")}
	put := func(file string, from ...string) {
		t.Helper()
		var all []byte
		for _, name := range from {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, text...)
		}
		if err := os.WriteFile(file, all, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	put(f.CA, old.Files("ca").CA)
	put(f.Cert, old.Files("node").Cert)
	put(f.Key, old.Files("node").Key)
	node := opened(t, Config{Files: f, ClientAuth: true})
	both := filepath.Join(t.TempDir(), "both")
	put(both, old.Files("ca").CA, next.Files("ca").CA)
	// serves reports whether clients of the old and of the next CA are served, who trust both.
	serves := func() [2]bool {
		node.reading.Lock()
		node.lastReload = time.Time{} // long ago
		node.reading.Unlock()
		addr := serve(t, node.Clients)
		var is [2]bool
		for i, d := range []CertDir{old, next} {
			client := d.Files("client")
			client.CA = both
			got, _ := ask(t, by(t, client), addr) // an error is no answer
			is[i] = got == served
		}
		return is
	}
	for _, step := range []struct {
		name string
		do   func()
		want [2]bool
	}{
		{"at the start", func() {}, [2]bool{true, false}},
		{"the CA is another", func() { put(f.CA, next.Files("ca").CA) }, [2]bool{true, false}},
		{"there are both CAs", func() { put(f.CA, both) }, [2]bool{true, true}},
		{"the key does not fit", func() { put(f.Key, next.Files("node").Key) }, [2]bool{true, true}},
		{"all is replaced", func() { put(f.Cert, next.Files("node").Cert) }, [2]bool{true, true}},
		{"the old CA is gone", func() { put(f.CA, next.Files("ca").CA) }, [2]bool{false, true}},
		{"a file is gone", func() { _ = os.Remove(f.Cert) }, [2]bool{false, true}},
	} {
		step.do()
		if got := serves(); got != step.want {
			t.Errorf("%s: served are %t, want %t", step.name, got, step.want)
		}
	}
}

// To close a connection takes no time, also if the other end reads nothing.
func TestCloseDoesNotWait(t *testing.T) {
	t.Parallel()
	d := cluster(t)
	node := opened(t, Config{Files: d.Files("node")})
	synctest.Test(t, func(t *testing.T) {
		for _, cfg := range []*tls.Config{node.credentials.Load().dials, node.credentials.Load().clients} {
			cfg.Time = func() time.Time { return node.credentials.Load().cert.NotBefore } // not that of the bubble
		}
		here, there := net.Pipe()
		client := tls.Client(there, node.credentials.Load().dials)
		go func() { _ = client.Handshake() }()
		under := &peeked{Conn: here}
		secure := tls.Server(under, node.credentials.Load().clients)
		c := &conn{Conn: secure, secure: secure, under: under, accepted: node}
		_ = c.SetReadDeadline(time.Now().Add(time.Second))
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal(err)
		}
		began := time.Now()
		_ = c.CloseWrite()
		_ = c.Close()
		if took := time.Since(began); took > time.Second {
			t.Errorf("it took %s", took)
		}
	})
}

// From Go 1.27, net/http calls HandshakeContext on any connection that has it.
func TestServesAServerThatStartsTheHandshakeItself(t *testing.T) {
	t.Parallel()
	optional := opened(t, Config{Files: cluster(t).Files("node"), Optional: true})
	addr := serve(t, func(l net.Listener) net.Listener { return eagerListener{optional.Peers(l)} })
	for name, dialer := range map[string]*TLS{"TLS": optional, "plain": nil} {
		if got, err := ask(t, dialer.Dial, addr); got != served {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

// eagerListener starts the handshake of each connection that offers it.
type eagerListener struct{ net.Listener }

func (l eagerListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if h, ok := c.(interface{ HandshakeContext(context.Context) error }); ok && h.HandshakeContext(context.Background()) != nil {
		_ = c.Close()
	}
	return c, err
}
