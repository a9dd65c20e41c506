package memcachekv

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// openFails checks that Open returns an error that contains each of wants.
func openFails(t *testing.T, opts Options, addrs []string, wants ...string) {
	t.Helper()
	st, err := Open(context.Background(), urlOf(addrs...), opts)
	if err == nil {
		st.Close()
		t.Fatalf("Open of %v has no error, want %q", addrs, wants)
	}
	for _, want := range wants {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("Open of %v: %v, want %q", addrs, err, want)
		}
	}
}

// openTimesOut checks that Open gives up waiting with an error that contains each of wants. It starts with a short
// Patience, and doubles it whenever Open timed out before it reached that error.
func openTimesOut(t *testing.T, opts Options, addrs []string, wants ...string) {
	t.Helper()
	for opts.Patience = 100 * time.Millisecond; opts.Patience < time.Minute; opts.Patience *= 2 {
		st, err := Open(context.Background(), urlOf(addrs...), opts)
		if err == nil {
			st.Close()
			t.Fatalf("Open of %v has no error, want %q", addrs, wants)
		}
		isMissing := func(want string) bool { return !strings.Contains(err.Error(), want) }
		if !slices.ContainsFunc(wants, isMissing) {
			return
		}
	}
	openFails(t, opts, addrs, wants...)
}

func TestOpenFailsCleanlyIfAServerIsUnreachable(t *testing.T) {
	t.Parallel()
	addr := "127.0.0.1:" + testenv.UnusedPort(t)
	openTimesOut(t, Options{}, []string{addr}, addr, "refused")
	up := sharedServers(t, 1)[0]
	ns := unique()
	openTimesOut(t, Options{Namespace: ns}, []string{up, addr}, addr, "refused")
	open(t, Options{Namespace: ns}, up) // The failed Open left no lease or record behind.
}

func TestOpenTimesOutIfTheServerNeverAnswers(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	addr := l.Addr().String()
	openTimesOut(t, Options{}, []string{addr}, addr, "timeout")
}

func TestOpenRefusesServersOfOtherProtocols(t *testing.T) {
	t.Parallel()
	t.Run("HTTP", func(t *testing.T) {
		t.Parallel()
		server := httptest.NewServer(http.NotFoundHandler())
		defer server.Close()
		addr := server.Listener.Addr().String()
		openFails(t, Options{}, []string{addr}, addr, "unsupported Memcached", "HTTP/1.1 400")
	})
	t.Run("Redis", func(t *testing.T) {
		t.Parallel()
		addr := testenv.Redis().Start(t).Addr
		openFails(t, Options{}, []string{addr}, addr, "unsupported Memcached", "-ERR")
	})
}

func TestOpenRefusesUnsupportedServerSettings(t *testing.T) {
	t.Parallel()
	passwords := filepath.Join(t.TempDir(), "passwords")
	if err := os.WriteFile(passwords, []byte("user:password\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		args []string
		want string
	}{
		"without cas": {[]string{"-C"}, "without cas (-C)"},
		"small items": {[]string{"-I", "64k", "-o", "slab_chunk_max=32"}, "start it with -I 128k or more"},
		"a password":  {[]string{"-Y", passwords, "-u", "root"}, "it requires a password (-Y)"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			mc := startMemcached(t, c.args...)
			openFails(t, Options{}, []string{mc.Addr}, mc.Addr, c.want)
		})
	}
}

func TestOpenRefusesOldVersionsAndNamesTheMinimum(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"1.4.39", "1.5.22", "1.6.12"} {
		addr := answering(t, "VERSION "+version+"\r\n")
		openFails(t, Options{}, []string{addr}, addr, "version "+version, "1.6.13 or newer is needed")
	}
}

func TestProbeReadsTheItemSizeLimitAndEvictionMode(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		args []string
		want settings
	}{
		{nil, settings{maxItem: 1 << 20, evicts: true}},
		{[]string{"-M", "-I", "2m"}, settings{maxItem: 2 << 20, evicts: false}},
	} {
		mc := startMemcached(t, c.args...)
		got, err := probed(context.Background(), mc.Addr)
		if err != nil || got != c.want {
			t.Errorf("the settings of memcached %v are %+v, %v, want %+v", c.args, got, err, c.want)
		}
	}
}

func TestOpenLogsOneWarningAboutTheLimitations(t *testing.T) {
	t.Parallel()
	evicts, full := startMemcached(t), startMemcached(t, "-M")
	for _, c := range []struct {
		addrs []string
		want  string
	}{
		{[]string{evicts.Addr}, `evicts=yes`},
		{[]string{full.Addr}, `evicts="no (-M)`},
		{[]string{evicts.Addr, full.Addr}, `evicts="by ` + evicts.Addr + `"`},
	} {
		var log bytes.Buffer
		open(t, Options{Logger: hclog.New(&hclog.LoggerOptions{Output: &log})}, c.addrs...).Close()
		line, more, _ := strings.Cut(log.String(), "\n")
		for _, want := range []string{"[WARN]", "no listing, export, backup, rebalancing, anti-entropy or key counts", c.want} {
			if !strings.Contains(line, want) || more != "" {
				t.Errorf("Open logged %s%s; want one line with %s", line, more, want)
			}
		}
	}
}
