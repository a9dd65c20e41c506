package rediskv

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http/httptest"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"
)

// The first call reuses a connection, and the second dials a new one.
func TestBlockedWriteEndsAtTheDeadlineOfItsCall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := client{standalone: newPool("a:1", dialPipe(func(string, net.Conn) {}))}
		defer c.close()
		c.standalone.conns.Get().Close()
		for range 2 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			began := time.Now()
			_, err := c.do(ctx, "GET", "k")
			cancel()
			if took := time.Since(began); !errors.Is(err, os.ErrDeadlineExceeded) || took != time.Second {
				t.Errorf("GET returned after %v with %v; want ErrDeadlineExceeded after 1s", took, err)
			}
		}
	})
}

func TestCommandSucceedsAfterTheServerClosesIdleConnections(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	c := client{standalone: newPool(server.Addr, dialer(&target{}, "n", func() {}))}
	defer c.close()
	var conns []redis.Conn
	for range 10 {
		conns = append(conns, c.standalone.conns.Get())
	}
	for _, conn := range conns {
		conn.Close()
	}
	server.command(t, "CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
	if _, err := c.do(t.Context(), "EXISTS", "k"); err != nil {
		t.Error(err)
	}
}

func TestClientRedialsWhenAHostNameMovesToANewMaster(t *testing.T) {
	t.Parallel()
	for refusal, hosts := range map[string][]string{"-READONLY": {"a:1"}, "-MOVED 0 a:1": {"a:1", "b:1"}} {
		var dials atomic.Int64
		c := newClient(&target{hosts: hosts}, dialPipe(func(_ string, socket net.Conn) {
			answer := "+OK"
			if dials.Add(1) == 1 {
				answer = refusal
			}
			pretend(socket, func(string) string { return answer })
		}))
		c.do(t.Context(), "SET", "k", "v")
		if _, err := c.do(t.Context(), "SET", "k", "v"); err != nil {
			t.Errorf("the second SET = %v; want success on a new connection", err)
		}
		c.close()
	}
}

func TestOpenSelectsTheDatabaseAndToleratesAnUnneededPassword(t *testing.T) {
	t.Parallel()
	server := commonServer(t)
	s := open(t, "redis://:secret@"+server.Addr+"/3", Options{})
	if n := server.command(t, "EXISTS", s.layout.root+"format").Val(); n != int64(0) {
		t.Error("the store is in database 0; want database 3")
	}
}

func TestTLSConnectsOnlyIfTheCertificateIsTrusted(t *testing.T) {
	t.Parallel()
	web := httptest.NewTLSServer(nil) // for its certificate
	web.Close()
	l, err := tls.Listen("tcp", "127.0.0.1:0", web.TLS)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for socket, err := l.Accept(); err == nil; socket, err = l.Accept() {
			go pretend(socket, func(string) string { return "+OK" })
		}
	}()
	url := "rediss://" + l.Addr().String()
	refused(t, url, Options{}, "certificate")
	target, _ := parseURL(url)
	target.tls.RootCAs = x509.NewCertPool()
	target.tls.RootCAs.AddCert(web.Certificate())
	c := newClient(target, dialer(target, "n", func() {}))
	defer c.close()
	if reply, err := c.do(t.Context(), "SET", "k", "v"); reply != "OK" {
		t.Errorf("SET over TLS = %v, %v; want OK", reply, err)
	}
}

func TestSlowWriteDoesNotExtendTheDeadline(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := client{standalone: newPool("a:1", dialPipe(func(_ string, socket net.Conn) {
			<-time.After(900 * time.Millisecond)
			pretend(socket, func(string) string { return "" })
		}))}
		defer c.close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		_, err := c.do(ctx, "GET", "k")
		if took := time.Since(began); !errors.Is(err, os.ErrDeadlineExceeded) || took != time.Second {
			t.Errorf("GET returned after %v with %v; want ErrDeadlineExceeded after 1s", took, err)
		}
	})
}

func TestTimeoutDropsIdleConnectionsOnlyIfNoCallWasAnswered(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for othersAnswered, want := range map[bool]int64{true: 2, false: 3} {
			var dials atomic.Int64
			c := client{standalone: newPool("a:1", dialPipe(func(_ string, socket net.Conn) {
				dials.Add(1)
				pretend(socket, func(name string) string { return map[string]string{"SET": "+OK"}[name] })
			}))}
			first, second := c.standalone.conns.Get(), c.standalone.conns.Get()
			first.Close()
			second.Close()
			if othersAnswered {
				time.AfterFunc(time.Millisecond, func() { c.do(t.Context(), "SET", "k", "v") })
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			c.do(ctx, "GET", "k")
			cancel()
			if _, err := c.do(t.Context(), "SET", "k", "v"); err != nil || dials.Load() != want {
				t.Errorf("others answered %t: %d connections, want %d; %v", othersAnswered, dials.Load(), want, err)
			}
			c.close()
		}
	})
}
