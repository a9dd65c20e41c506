package rediskv

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// refused opens a store and expects an error that has all of want in it.
func refused(t *testing.T, url string, opts Options, want ...string) {
	t.Helper()
	if opts.Namespace == "" {
		opts.Namespace = newNamespace()
	}
	s, err := Open(context.Background(), url, opts)
	if err == nil {
		s.Close()
		t.Fatalf("Open(%s) succeeds, want an error with %q", url, want)
	}
	for _, part := range want {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("Open(%s) = %v, want %q in it", url, err, part)
		}
	}
	if strings.Contains(err.Error(), "secret") {
		t.Errorf("Open's error reveals the password: %v", err)
	}
}

// timesOut checks that Open times out with an error that contains each of want. It starts with a short Patience, and
// doubles it whenever Open timed out before it reached that error.
func timesOut(t *testing.T, url string, opts Options, want ...string) error {
	t.Helper()
	if opts.Namespace == "" {
		opts.Namespace = newNamespace()
	}
	for opts.Patience = 100 * time.Millisecond; ; opts.Patience *= 2 {
		s, err := Open(context.Background(), url, opts)
		if err == nil {
			s.Close()
			t.Fatalf("Open(%s) succeeds, want an error with %q", url, want)
		}
		if text := err.Error(); strings.Contains(text, "secret") || !strings.Contains(text, fmt.Sprintf("timed out after %v: ", opts.Patience)) {
			t.Fatalf("Open(%s) = %v, want a timeout after %v without the password", url, err, opts.Patience)
		}
		isMissing := func(part string) bool { return !strings.Contains(err.Error(), part) }
		if !slices.ContainsFunc(want, isMissing) {
			return err
		}
		if opts.Patience > time.Minute {
			t.Fatalf("Open(%s) = %v, want %q in it", url, err, want)
		}
	}
}

// listen returns the address of a server that replies to a connection's first bytes with answer, and then waits for
// the client to disconnect.
func listen(t *testing.T, answer string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = bufio.NewReader(conn).ReadByte()
			_, _ = io.WriteString(conn, answer)
			_, _ = io.Copy(io.Discard, conn)
			conn.Close()
		}
	}()
	t.Cleanup(func() {
		l.Close()
		<-done
	})
	return l.Addr().String()
}

func TestOpenTimesOutIfTheServerIsDownOrSilent(t *testing.T) {
	t.Parallel()
	port := testenv.UnusedPort(t)
	addr := net.JoinHostPort("127.0.0.1", port)
	timesOut(t, "redis://u:secret@"+addr, Options{}, addr, "refused")
	timesOut(t, "redis://u:secret@"+addr+","+addr, Options{}, addr, "refused")
	silent := listen(t, "")
	timesOut(t, "redis://u:secret@"+silent, Options{}, silent, "does not answer")
}

func TestOpenRefusesServersOfOtherProtocols(t *testing.T) {
	t.Parallel()
	for _, answer := range []string{
		"HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n", "ERROR\r\n", "220 mail.example.org ESMTP\r\n", "\x15\x03\x01\x00\x02\x02\x0a\r\n",
	} {
		addr := listen(t, answer)
		refused(t, "redis://:secret@"+addr, Options{}, addr, "does not speak the Redis protocol")
		refused(t, "redis://:secret@"+addr+","+addr, Options{}, addr, "does not speak the Redis protocol")
	}
	s := commonServer(t)
	refused(t, "rediss://"+s.Addr, Options{Patience: 100 * time.Millisecond}, s.Addr)
}

func TestOpenFailsOnInvalidOptionsOrACancelledContext(t *testing.T) {
	t.Parallel()
	if _, err := Open(context.Background(), "redis://h:1", Options{}); err == nil || !strings.Contains(err.Error(), "namespace") {
		t.Errorf("Open without a namespace: %v; want an error that mentions the namespace", err)
	}
	for _, opts := range []Options{{Partitions: -1}, {Patience: -1}, {Timeout: -1}} {
		refused(t, "redis://h:1", opts, "negative option")
	}
	refused(t, "redis://h", Options{}, "want host:port")
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := Open(ctx, "redis://127.0.0.1:1", Options{Namespace: "n"}); !errors.Is(err, context.Canceled) {
		t.Errorf("Open with a context that was cancelled: %v; want context.Canceled", err)
	}
}

func TestOpenNeedsValidCredentialsAndWritePermission(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.command(t, "ACL", "SETUSER", "app", "on", ">secret", "+@all", "~*")
	s.command(t, "ACL", "SETUSER", "reader", "on", ">secret", "+@read", "+info", "~*")
	s.command(t, "ACL", "SETUSER", "modest", "on", ">secret", "+@all", "-info", "-config", "~thunderdb:*")
	open(t, "redis://app:secret@"+s.Addr, Options{})
	open(t, "redis://modest:secret@"+s.Addr, Options{})
	refused(t, "redis://app:secrets@"+s.Addr, Options{}, "access denied", "WRONGPASS", s.Addr)
	refused(t, "redis://reader:secret@"+s.Addr, Options{}, "NOPERM", s.Addr)
	s.command(t, "ACL", "SETUSER", "default", "off")
	refused(t, s.url(), Options{}, "access denied", "NOAUTH", s.Addr)
}

func TestOpenRefusesAURLThatDoesNotMatchTheClusterMode(t *testing.T) {
	t.Parallel()
	standalone, cluster := commonServer(t), commonCluster(t)
	one, _, _ := strings.Cut(cluster, ",")
	refused(t, one, Options{}, "part of a Redis Cluster")
	refused(t, standalone.url()+","+standalone.Addr, Options{}, "not run in Cluster mode", standalone.Addr)
}

func TestVersionsBeforeRedis7AreRefused(t *testing.T) {
	t.Parallel()
	s := &Store{target: &target{hosts: []string{"h:1"}}, log: hclog.NewNullLogger()}
	for version, ok := range map[string]bool{"6.2.14": false, "7.0.0": true, "7.2.4": true, "10.1": true, "": true} {
		if err := s.checkInfo("# Server\r\nredis_version:"+version+"\r\nredis_mode:standalone\r\n", nil); (err == nil) != ok {
			t.Errorf("checkInfo for Redis %q = %v; want accepted = %t", version, err, ok)
		}
	}
}

func TestOpenRefusesPoliciesThatCouldEvictEntries(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	for policy, ok := range map[string]bool{
		"noeviction": true, "volatile-lru": true, "volatile-ttl": true, "volatile-random": true,
		"allkeys-lru": false, "allkeys-lfu": false, "allkeys-random": false,
	} {
		s.command(t, "CONFIG", "SET", "maxmemory-policy", policy)
		if ok {
			open(t, s.url(), Options{})
		} else {
			refused(t, s.url(), Options{}, policy, "set maxmemory-policy noeviction")
		}
	}
}

func TestOpenRefusesAnotherPartitionCountAndKeepsTheData(t *testing.T) {
	t.Parallel()
	for _, url := range []string{commonServer(t).url(), commonCluster(t)} {
		name := newNamespace()
		s := open(t, url, Options{Namespace: name, Partitions: 7})
		e := kv.Entry{Key: []byte("k"), Value: []byte("v"), Version: kv.Version{Time: 1}}
		if err := s.Apply(context.Background(), []kv.Entry{e}, nil); err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		refused(t, url, Options{Namespace: name}, "has 7 partitions, not 4096")
		refused(t, url, Options{Namespace: name, Partitions: 8}, "has 7 partitions, not 8")
		s = open(t, url, Options{Namespace: name, Partitions: 7})
		if got, err := s.Get(context.Background(), e.Key, nil); err != nil || string(got.Value) != "v" {
			t.Errorf("Get after reopening = %+v, %v; want the value \"v\"", got, err)
		}
	}
}

func TestOpenRefusesANewerOrInvalidFormat(t *testing.T) {
	t.Parallel()
	s := commonServer(t)
	client := s.client()
	defer client.Close()
	for format, want := range map[string]string{"2 4096 1": "format 2", "1 x": `invalid format record "1 x"`, "1 4096 0": "format"} {
		name := newNamespace()
		if err := client.Set(context.Background(), newLayout(name, 1, 1).root+"format", format, 0).Err(); err != nil {
			t.Fatal(err)
		}
		refused(t, s.url(), Options{Namespace: name}, want)
	}
}

// A single server writes one group and a Cluster many. Data that was moved from one to the other must still be found.
func TestOpenUsesTheStoredNumberOfGroups(t *testing.T) {
	t.Parallel()
	s := commonServer(t)
	client := s.client()
	defer client.Close()
	name := newNamespace()
	if err := client.Set(context.Background(), newLayout(name, 1, 1).root+"format", format(4096, clusterGroups), 0).Err(); err != nil {
		t.Fatal(err)
	}
	if got := len(open(t, s.url(), Options{Namespace: name}).layout.groups); got != clusterGroups {
		t.Errorf("the layout has %d groups; want %d", got, clusterGroups)
	}
}

func TestConnectionsAreNamedAfterTheNamespace(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	open(t, s.url(), Options{Namespace: "no de\n1"})
	client := s.client()
	defer client.Close()
	list, err := client.ClientList(context.Background()).Result()
	if err != nil || !strings.Contains(list, "name=thunderdb-no-de-1 ") {
		t.Errorf("CLIENT LIST = %s, %v; want a client named thunderdb-no-de-1", list, err)
	}
}
