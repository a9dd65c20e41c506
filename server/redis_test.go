package server

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// What a Redis client stores others read, and the reverse, and both change the same number.
func TestOneValueTwoDoors(t *testing.T) {
	t.Parallel()
	const token = "0123456789abcdef"
	ctx, s := t.Context(), run(t, Config{Token: token, Limits: Limits{Value: 1 << 20}, Listen: Listen{Redis: "127.0.0.1:0"}})
	theirs, ours := testenv.NewRedisClient(&redis.Options{Addr: s.RedisAddr(), Password: token}), s.Client()
	defer theirs.Close()
	if _, err := ours.Put(ctx, "n", []byte("40"), client.ContentType("text/x-number")); err != nil {
		t.Fatal(err)
	}
	if n, err := theirs.Incr(ctx, "n").Result(); n != 41 || err != nil {
		t.Errorf("INCR: %d, %v", n, err)
	}
	if n, err := ours.Add(ctx, "n", 1); n != 42 || err != nil {
		t.Errorf("Add: %d, %v", n, err)
	}
	if item, err := ours.Get(ctx, "n"); err != nil || string(item.Value) != "42" || item.ContentType != "text/x-number" {
		t.Errorf("%+v, %v", item, err)
	}
	if err := theirs.Set(ctx, "n", "new", 0).Err(); err != nil {
		t.Fatal(err)
	}
	if item, err := ours.Get(ctx, "n"); err != nil || string(item.Value) != "new" || item.ContentType != service.BinaryType {
		t.Errorf("%+v, %v", item, err)
	}
	listener := theirs.Subscribe(ctx, "news")
	defer listener.Close()
	if _, err := listener.Receive(ctx); err != nil {
		t.Fatal(err)
	}
	if n, err := theirs.Publish(ctx, "news", "hello").Result(); n != 1 || err != nil {
		t.Errorf("PUBLISH: %d, %v", n, err)
	}
	if message, err := listener.ReceiveMessage(ctx); err != nil || message.Payload != "hello" {
		t.Errorf("%v, %v", message, err)
	}
	if err := theirs.Set(ctx, "large", make([]byte, 1<<20+1), 0).Err(); err == nil {
		t.Error("a value above the limit was stored")
	}
	if err := theirs.SetRange(ctx, "large", 1<<20, "x").Err(); err == nil {
		t.Error("a value was made longer than the limit")
	}
}

// By TLS, clients are served as by TCP: also those that send much before they read any reply.
func TestRedisByTLS(t *testing.T) {
	t.Parallel()
	dir := tlsconn.CertDir(t.TempDir())
	if err := errors.Join(dir.MakeCA(), dir.MakeNode("node", []string{"127.0.0.1"}), dir.MakeClient("client")); err != nil {
		t.Fatal(err)
	}
	const token = "0123456789abcdef"
	files, client := dir.Files("node"), dir.Files("client")
	s := run(t, Config{
		Token: token, Listen: Listen{Redis: "127.0.0.1:0"},
		TLS: TLS{CA: files.CA, Cert: files.Cert, Key: files.Key, ClientAuth: true},
	})
	ca, err := client.ReadCA()
	if err != nil {
		t.Fatal(err)
	}
	pair, err := client.ReadPair()
	if err != nil {
		t.Fatal(err)
	}
	for want, by := range map[string]*tls.Config{
		"": {RootCAs: ca, Certificates: []tls.Certificate{pair}}, "certificate required": {RootCAs: ca},
	} {
		c := testenv.NewRedisClient(&redis.Options{Addr: s.RedisAddr(), Password: token, TLSConfig: by})
		_, err := c.Pipelined(t.Context(), func(p redis.Pipeliner) error {
			for range 200 { // of which kernels buffer a half
				p.Echo(t.Context(), strings.Repeat("x", 100_000))
			}
			return nil
		})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
		_ = c.Close()
	}
	plain, err := net.Dial("tcp", s.RedisAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Close()
	if _, err := io.WriteString(plain, "*1\r\n$4\r\nPING\r\n"); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(plain); !strings.HasPrefix(string(got), "-ERR ") || err != nil {
		t.Errorf("without TLS: %q, %v", got, err)
	}
}
