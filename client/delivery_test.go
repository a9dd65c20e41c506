package client_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

func TestWriteWithoutAConnectionIsNotUnclear(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		addr, fault string
		proxy       *url.URL
	}{
		"dial":           {"a", "off", nil},
		"TLS handshake":  {"https://a:80", "frozen", nil},
		"dial to proxy":  {"b", "off", &url.URL{Scheme: "http", Host: "a"}},
		"proxy's tunnel": {"https://b", "frozen", &url.URL{Scheme: "http", Host: "a"}},
	} {
		t.Run(name, func(t *testing.T) {
			onNetwork(t, func(t *testing.T, n *network) {
				n.transport.Proxy = http.ProxyURL(test.proxy)
				silences[test.fault](n, "a")
				c := newClient(t, client.Options{HTTP: &http.Client{Transport: n.transport}}, test.addr)
				for _, limit := range []time.Duration{time.Second, time.Minute} {
					if _, err := c.Put(n.within(limit), "k", nil); err == nil || errors.Is(err, client.ErrUnclear) {
						t.Errorf("within %v, Put = %v, want an error without ErrUnclear", limit, err)
					}
				}
			})
		})
	}
}

func TestDefaultTransportKnowsThatAHandshakeSentNoWrite(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			conn.Close()
		}
	}()
	c := newClient(t, client.Options{Tries: 1}, "https://"+listener.Addr().String())
	if _, err := c.Put(t.Context(), "k", nil); err == nil || errors.Is(err, client.ErrUnclear) {
		t.Errorf("Put = %v, want an error without ErrUnclear", err)
	}
}

func TestWriteOfAnUntracedTransportIsNotRepeated(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		untraced := transport(func(r *http.Request) (*http.Response, error) {
			return n.transport.RoundTrip(r.WithContext(n.within(2 * time.Second)))
		})
		n.Pause("a")
		_, err := n.client(client.Options{HTTP: &http.Client{Transport: untraced}}, "ab").Put(t.Context(), "k", nil)
		if !errors.Is(err, client.ErrUnclear) {
			t.Errorf("Put = %v, want ErrUnclear", err)
		}
	})
}

func TestWithdrawnWriteIsNotSentOnALateConnection(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		uncancellable := transport(func(r *http.Request) (*http.Response, error) {
			return n.transport.RoundTrip(r.WithContext(context.WithoutCancel(r.Context())))
		})
		n.powerOff("a")
		time.AfterFunc(2*time.Second, n.repair)
		_, err := n.client(client.Options{HTTP: &http.Client{Transport: uncancellable}}, "ab").Put(t.Context(), "k", nil)
		if err != nil || n.count("a/v1/kv/k") > 0 {
			t.Errorf("the write failed, or reached a after it was withdrawn: %v", err)
		}
	})
}
