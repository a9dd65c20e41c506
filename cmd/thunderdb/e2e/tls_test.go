package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// makeCerts makes certificates for the hosts, and returns their directory.
func makeCerts(t testing.TB, hosts ...string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "certs")
	for _, args := range [][]string{{"ca"}, append([]string{"node"}, hosts...), {"client"}} {
		if out, err := exec.Command(binary, append([]string{"certs", "--dir", dir}, args...)...).CombinedOutput(); err != nil {
			t.Fatalf("certs %s: %v\n%s", args, err, out)
		}
	}
	return dir
}

// put writes a file that holds what others do.
func put(t testing.TB, file string, from ...string) {
	t.Helper()
	var all strings.Builder
	for _, name := range from {
		all.WriteString(read(t, name))
	}
	write(t, file, all.String())
}

func read(t testing.TB, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func write(t testing.TB, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// clientOf returns how a client with the certificate in a directory speaks to nodes that have
// theirs from some CAs.
func clientOf(t testing.TB, dir string, cas ...string) client.Options {
	t.Helper()
	trusted := x509.NewCertPool()
	for _, ca := range cas {
		trusted.AppendCertsFromPEM([]byte(read(t, ca)))
	}
	cert, err := tls.LoadX509KeyPair(filepath.Join(dir, "client.crt"), filepath.Join(dir, "client.key"))
	if err != nil {
		t.Fatal(err)
	}
	return client.Options{Tries: 1, TLS: &tls.Config{RootCAs: trusted, Certificates: []tls.Certificate{cert}}}
}

// steady is a load of which nothing may fail.
type steady struct {
	t       *testing.T
	done    atomic.Int64
	pace    pacer
	stop    func()
	working sync.WaitGroup
}

// startSteady has workers write a key through the client that each is given for it, and read it
// through the next one.
func startSteady(t *testing.T, of func(worker int) *client.Client) *steady {
	ctx, stop := context.WithCancel(context.Background())
	l := &steady{t: t, stop: stop}
	for worker := range 6 {
		l.working.Go(func() {
			for turn := 0; ctx.Err() == nil && !t.Failed(); turn++ {
				key, value := fmt.Sprintf("steady-%d-%d", worker, turn), fmt.Sprint(turn)
				_, err := of(worker).Put(context.Background(), key, []byte(value))
				if err == nil {
					var item *client.Item
					if item, err = of(worker+1).Get(context.Background(), key); err == nil && string(item.Value) != value {
						err = fmt.Errorf("got %q", item.Value)
					}
				}
				if err != nil {
					t.Errorf("%s: %v", key, err)
				}
				l.done.Add(1)
				l.pace.rest()
			}
		})
	}
	t.Cleanup(l.end)
	return l
}

// more waits until so much more was done.
func (l *steady) more(turns int64) {
	l.t.Helper()
	done := l.pace.hurry()
	defer done()
	from := l.done.Load()
	await(l.t, 2*time.Minute, func() error {
		if got := l.done.Load() - from; got < turns && !l.t.Failed() {
			return fmt.Errorf("%d turns, want %d", got, turns)
		}
		return nil
	})
}

func (l *steady) end() {
	l.stop()
	l.working.Wait()
}

// restart has each node stop and start, one after the other.
func (l *steady) restart(nodes []*node) {
	l.t.Helper()
	for _, n := range nodes {
		if err := n.stop(); err != nil {
			l.t.Errorf("%s: %v", n.name, err)
		}
		l.more(50)
		n.start()
		awaitMembers(l.t, nodes, len(nodes))
		l.more(50)
	}
}

// shared is a client of all nodes that is replaced while it is used.
type shared struct {
	atomic.Pointer[client.Client]
	addrs []string
}

func (s *shared) use(t *testing.T, opts client.Options) {
	t.Helper()
	c, err := opts.New(s.addrs...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	s.Store(c)
}

// showing has requests show the token that clients have by then.
type showing struct {
	*http.Transport
	now *atomic.Pointer[client.Options]
}

func (s showing) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+s.now.Load().Token)
	return s.Transport.RoundTrip(r)
}

// While all certificates are replaced, the CA, and the token, from which the key of gossip
// follows, no request fails: neither on connections that last nor on new ones. A node joins
// meanwhile by what is new, and what is old is of no use in the end.
func TestSecretsAreReplaced(t *testing.T) {
	t.Parallel()
	nodes := newNodes(t, 4)
	var hosts []string
	for _, n := range nodes {
		hosts = append(hosts, n.ip)
	}
	old, next := makeCerts(t, hosts...), makeCerts(t, hosts...)
	oldCA, nextCA := filepath.Join(old, "ca.crt"), filepath.Join(next, "ca.crt")
	token := func(dir string) string { return strings.TrimSpace(read(t, filepath.Join(dir, "token"))) }
	options := func(dir string, cas ...string) client.Options {
		opts := clientOf(t, dir, cas...)
		opts.Token = token(dir)
		return opts
	}
	file := func(n *node, name string) string { return filepath.Join(filepath.Dir(n.log), name) }
	identify := func(n *node, dir string) {
		put(t, file(n, "node.crt"), filepath.Join(dir, "node.crt"))
		put(t, file(n, "node.key"), filepath.Join(dir, "node.key"))
	}
	for i, n := range nodes {
		n.base, n.opts = "https://"+n.ip+":8080", options(old, oldCA)
		n.args = append(n.args, "--token", "@"+n.tokenFile(), "--tls-client-auth", "--tls-ca", file(n, "ca.crt"),
			"--tls-cert", file(n, "node.crt"), "--tls-key", file(n, "node.key"))
		if i > 0 {
			n.args = append(n.args, "--join", nodes[0].ip+":7946")
		}
	}
	late, nodes := nodes[3], nodes[:3]
	for _, n := range nodes {
		n.writeTokens(token(old))
		put(t, file(n, "ca.crt"), oldCA)
		identify(n, old)
		n.start()
	}
	awaitMembers(t, nodes, 3)

	// Each node has a client whose connection lasts, and one that always dials.
	var now atomic.Pointer[client.Options]
	show := func(opts client.Options) { now.Store(&opts) }
	show(options(old))
	clients := make([]*client.Client, 6)
	for i := range clients {
		opts := clientOf(t, old, oldCA, nextCA)
		opts.TLS.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &now.Load().TLS.Certificates[0], nil
		}
		opts.HTTP = &http.Client{Transport: showing{&http.Transport{TLSClientConfig: opts.TLS, DisableKeepAlives: i >= 3}, &now}}
		var err error
		if clients[i], err = opts.New(nodes[i%3].base); err != nil {
			t.Fatal(err)
		}
		defer clients[i].Close()
	}
	l := startSteady(t, func(worker int) *client.Client { return clients[worker%len(clients)] })
	defer l.end()
	l.more(100)

	// served returns an error until each node serves who has these options, or none does.
	served := func(opts client.Options, want bool) func() error {
		return func() error {
			for _, n := range nodes {
				c, err := opts.New(n.base)
				if err != nil {
					return err
				}
				_, err = c.Cluster(t.Context())
				c.Close()
				if (err == nil) != want {
					return fmt.Errorf("%s: want it served: %t, got %w", n.name, want, err)
				}
			}
			return nil
		}
	}
	for _, n := range nodes {
		put(t, file(n, "ca.crt"), oldCA, nextCA)
	}
	replaceTokens(t, nodes, token(old), token(next))
	await(t, time.Minute, served(options(next, oldCA), true))
	l.more(100)
	for _, n := range nodes {
		identify(n, next)
	}
	replaceTokens(t, nodes, token(next), token(old))
	await(t, time.Minute, served(options(next, nextCA), true))
	show(options(next))
	l.more(100)

	dropOld := func(nodes ...*node) {
		for _, n := range nodes {
			put(t, file(n, "ca.crt"), nextCA)
		}
		replaceTokens(t, nodes, token(next))
	}
	dropOld(nodes[:2]...)
	late.writeTokens(token(next))
	put(t, file(late, "ca.crt"), nextCA)
	identify(late, next)
	for _, n := range append(nodes, late) {
		n.opts = options(next, nextCA)
	}
	late.start()
	awaitMembers(t, append(nodes, late), 4)
	dropOld(nodes[2])
	l.more(100)
	l.end()

	for _, dirs := range [][2]string{{old, next}, {next, old}} {
		opts := options(dirs[0], nextCA)
		opts.Token = token(dirs[1])
		await(t, time.Minute, served(opts, false))
	}
	for _, n := range nodes {
		if strings.Contains(n.logText(), "a different gossip key") {
			t.Errorf("%s has refused another node", n.name)
		}
	}
}

// A cluster changes to TLS by two restarts of each node, and no request fails of clients that try
// another node when one refuses.
func TestChangeToTLS(t *testing.T) {
	t.Parallel()
	nodes := durable(t, 3)
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.ip)
	}
	dir := makeCerts(t, addrs...)
	plain := client.Options{Token: strings.TrimSpace(read(t, filepath.Join(dir, "token"))), Tries: 10, RepeatWrites: true}
	for i, n := range nodes {
		addrs[i] = n.ip + ":8080"
		n.args, n.opts = append(n.args, "--token", plain.Token), plain
		n.start()
	}
	awaitMembers(t, nodes, 3)
	db := shared{addrs: addrs}
	db.use(t, plain)
	l := startSteady(t, func(int) *client.Client { return db.Load() })
	defer l.end()

	for _, n := range nodes {
		n.args = append(n.args, "--tls-ca", filepath.Join(dir, "ca.crt"), "--tls-client-auth",
			"--tls-cert", filepath.Join(dir, "node.crt"), "--tls-key", filepath.Join(dir, "node.key"), "--tls-optional")
	}
	l.restart(nodes)
	protected := plain
	protected.TLS = clientOf(t, dir, filepath.Join(dir, "ca.crt")).TLS
	db.use(t, protected)
	for _, n := range nodes {
		n.base, n.opts = "https://"+n.ip+":8080", protected
		n.args = slices.DeleteFunc(n.args, func(arg string) bool { return arg == "--tls-optional" })
	}
	l.restart(nodes)
	l.end()
	db.use(t, plain)
	if _, err := db.Load().Get(t.Context(), "k"); err == nil || errors.Is(err, client.ErrNotFound) {
		t.Errorf("without TLS, a client is served: %v", err)
	}
}
