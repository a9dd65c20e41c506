package server

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
)

func TestWarnsOnceIfTheCertificateLacksAClientAddress(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		certified               string
		http, redis, advertised string
		missing                 string
	}{
		"its own address":          {"10.0.0.4", "10.0.0.4:8080", "10.0.0.4:6379", "10.0.0.4:8080", ""},
		"another node's address":   {"10.0.0.1", "10.0.0.4:8080", "10.0.0.4:6379", "10.0.0.4:8080", "address=10.0.0.4 "},
		"Redis on another address": {"10.0.0.4", "10.0.0.4:8080", "[fd00::4]:6379", "10.0.0.4:8080", "address=fd00::4 "},
		"loopback":                 {"10.0.0.1", "127.0.0.1:8080", "[::1]:6379", "127.0.0.1:8080", ""},
		"wildcards":                {"10.0.0.1", "0.0.0.0:8080", "[::]:6379", "10.0.0.4:8080", ""},
		"a DNS name":               {"db.example.org", "10.0.0.4:8080", "10.0.0.4:6379", "10.0.0.4:8080", ""},
		"an advertised address":    {"192.0.2.4", "10.0.0.4:8080", "10.0.0.4:6379", "192.0.2.4:8080", ""},
	} {
		dir := tlsconn.CertDir(t.TempDir())
		if err := errors.Join(dir.MakeCA(), dir.MakeNode("n", []string{c.certified})); err != nil {
			t.Fatal(err)
		}
		files := dir.Files("n")
		var log strings.Builder
		var i instance
		i.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})
		i.TLS = TLS{CA: files.CA, Cert: files.Cert, Key: files.Key}
		i.bound = bound{http: netip.MustParseAddrPort(c.http), redis: netip.MustParseAddrPort(c.redis)}
		i.announced.http = c.advertised
		var err error
		if i.tls, err = i.TLS.open(i.Logger, i.setting); err != nil {
			t.Fatal(err)
		}
		i.warnOfUncertifiedAddresses()
		want := 0
		if c.missing != "" {
			want = 1
		}
		if strings.Count(log.String(), "[WARN]") != want || !strings.Contains(log.String(), c.missing) {
			t.Errorf("%s: logged %q, want %d warnings with %q", name, log.String(), want, c.missing)
		}
	}
}
