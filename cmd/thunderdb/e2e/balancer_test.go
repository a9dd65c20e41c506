package e2e

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// startWithTLS starts n as a cluster of its own, with a token and TLS.
func startWithTLS(t *testing.T, n *node, args ...string) {
	t.Helper()
	dir := makeCerts(t, n.ip)
	ca := filepath.Join(dir, "ca.crt")
	n.base = "https://" + n.ip + ":8080"
	n.opts = client.Options{Token: strings.TrimSpace(read(t, filepath.Join(dir, "token"))), TLS: clientOf(t, dir, ca).TLS}
	n.args = append(n.args, "--token", n.opts.Token, "--tls-ca", ca,
		"--tls-cert", filepath.Join(dir, "node.crt"), "--tls-key", filepath.Join(dir, "node.key"))
	n.args = append(n.args, args...)
	n.start()
	awaitMembers(t, []*node{n}, 1)
}

func TestNginxReachesANodeThatAllowsTLS12(t *testing.T) {
	t.Parallel()
	need(t, "nginx")
	n := newNodes(t, 1)[0]
	startWithTLS(t, n, "--tls-min-version", "1.2",
		"--redis", n.ip+":6379", "--sentinel", n.ip+":26379", "--redis-cluster-addr", n.ip+":7000")
	proxy := startNginx(t, n, fmt.Sprintf(nginxConfig, n.ip, n.base))
	await(t, time.Minute, func() error { return proxyClient(t, proxy).Ready(t.Context()) })
	if r := send("PUT", proxy+"/v1/kv/k", "v", "Authorization", "Bearer "+n.opts.Token); r.status != 201 {
		t.Errorf("put through nginx: %+v", r)
	}

	old := n.opts.TLS.Clone()
	old.MinVersion = tls.VersionTLS12
	old.MaxVersion = tls.VersionTLS12
	for port, want := range map[string]bool{"8080": true, "6379": true, "26379": true, "7000": true, "17000": true, "7947": false} {
		c, err := tls.Dial("tcp", n.ip+":"+port, old)
		if err == nil {
			c.Close()
		} else if !strings.Contains(err.Error(), "protocol version") {
			t.Errorf("TLS 1.2 at port %s: %v", port, err)
		}
		if (err == nil) != want {
			t.Errorf("TLS 1.2 at port %s: got %v, want it accepted: %t", port, err, want)
		}
	}
}

func TestRefusedNginxIsLoggedWithTheFlag(t *testing.T) {
	t.Parallel()
	need(t, "nginx")
	n := newNodes(t, 1)[0]
	startWithTLS(t, n)
	// From 1.23.4, nginx also offers TLS 1.3 by default.
	config := strings.Replace(nginxConfig, "gzip on;", "proxy_ssl_protocols TLSv1.2;", 1)
	proxy := startNginx(t, n, fmt.Sprintf(config, n.ip, n.base))
	await(t, time.Minute, func() error {
		r := send("GET", proxy+"/livez", "")
		if r.status != http.StatusBadGateway || !strings.Contains(n.logText(), "set --tls-min-version to 1.2") {
			return fmt.Errorf("got %+v, want 502 and advice in the log", r)
		}
		return nil
	})
}

// A balancer keeps its connections for minutes. They must not use up the node's files, and a node that waited for
// them at shutdown would report aborted requests or not stop in time.
func TestKeptConnectionsBlockNeitherClientsNorShutdown(t *testing.T) {
	t.Parallel()
	n := newNodes(t, 1)[0]
	n.inside = []string{"sh", "-c", `ulimit -n 1024 && exec "$@"`, "sh"}
	startWithTLS(t, n, append(onDisk(t.TempDir()), "--tls-optional")...)
	var last net.Conn
	for i := range 1500 {
		c, err := net.Dial("tcp", n.ip+":8080")
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if i%4 == 3 {
			c = tls.Client(c, &tls.Config{RootCAs: n.opts.TLS.RootCAs, ServerName: n.ip})
		}
		c.SetDeadline(time.Now().Add(time.Minute))
		io.WriteString(c, "GET /livez HTTP/1.1\r\nHost: n1\r\n\r\n")
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil || resp.StatusCode != http.StatusOK || resp.Close {
			t.Fatalf("connection %d: got %+v, %v; want 200 and a kept connection", i, resp, err)
		}
		io.Copy(io.Discard, resp.Body)
		last = c
	}
	began := time.Now()
	err := n.stop()
	const drainTimeout = 10 * time.Second
	if took := time.Since(began); err != nil || took >= drainTimeout {
		t.Errorf("the shutdown took %v: %v", took, err)
	}
	t.Logf("the shutdown took %v", time.Since(began))
	if _, err := last.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("a kept connection ended with %v, want a clean close", err)
	}
	if strings.Contains(n.logText(), "too many open files") {
		t.Error("the node ran out of files")
	}
}
