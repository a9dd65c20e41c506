package redisapi

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"
)

func TestClientsCanInspectTheServerAndTurnRepliesOff(t *testing.T) {
	t.Parallel()
	addr := start(t, newFake(t), Config{Software: "v9"})
	one, two := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
	one.do(t, "HELLO", "3", "SETNAME", "first")
	two.do(t, "CLIENT", "SETNAME", "second")
	two.do(t, "CLIENT", "SETINFO", "LIB-NAME", "lib")
	list := one.do(t, "CLIENT", "LIST")
	for _, want := range []string{"=", " name=first ", " name=second ", " lib-name=lib ", " resp=3\n", " resp=2\n"} {
		if !strings.Contains(list, want) {
			t.Errorf("CLIENT LIST lacks %q: %s", want, list)
		}
	}
	if got := two.do(t, "INFO", "server"); !strings.Contains(got, "thunderdb_version:v9\r\n") || strings.Contains(got, "# Clients") {
		t.Errorf("INFO server: got %s, want thunderdb_version:v9 and no Clients section", got)
	}
	if got := one.do(t, "COMMAND", "INFO", "get", "nosuch"); !strings.HasPrefix(got, "*2\r\n*10\r\n$3\r\nget\r\n:2\r\n~1\r\n+readonly\r\n:1\r\n:1\r\n:1\r\n") || !strings.HasSuffix(got, "_\r\n") {
		t.Errorf("COMMAND INFO get nosuch: got %q, want the description of GET and a null", got)
	}
	if got := one.do(t, "COMMAND", "DOCS", "object"); !strings.Contains(got, "object|encoding") {
		t.Errorf("COMMAND DOCS object: got %q, want it to list object|encoding", got)
	}
	if got := two.do(t, "RESET"); got != "+RESET\r\n" {
		t.Errorf("RESET: got %q, want +RESET", got)
	}
	two.send(t, "CLIENT", "REPLY", "SKIP")
	two.send(t, "SET", "a", "1")
	two.send(t, "CLIENT", "REPLY", "OFF")
	two.send(t, "INCR", "a")
	two.send(t, "CLIENT", "REPLY", "ON")
	if got := two.reply(t) + two.do(t, "GET", "a"); got != "+OK\r\n$1\r\n2\r\n" {
		t.Errorf("CLIENT REPLY ON and GET after suppressed replies: got %q, want +OK and 2", got)
	}
	for _, want := range []string{"\r\ndb0:keys=1,expires=0,avg_ttl=0\r\n", "\r\nmaxmemory_policy:noeviction\r\n"} {
		if got := two.do(t, "INFO"); !strings.Contains(got, want) {
			t.Errorf("INFO lacks %q: %s", want, got)
		}
	}
}

// A web page can make a browser send such input, with commands after it.
func TestHTTPOrTLSInputClosesTheConnectionAndRunsNothing(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	addr := start(t, f, Config{})
	for _, request := range []string{
		"POST / HTTP/1.1\r\nHost: a\r\n\r\nSET a 1\r\n", "GET / HTTP/1.1\r\nHost: a\r\n\r\nSET a 1\r\n",
		"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03 a ticket\r\nSET a 1\r\n",
	} {
		c := dialRaw(t, "tcp", addr)
		if err := c.SetDeadline(time.Now().Add(patience)); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(c, request); err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("after %q the connection stayed open, want it closed", request)
		}
	}
	if len(f.Entries) > 0 {
		t.Error("a SET after HTTP or TLS input was run, want nothing stored")
	}
}

// Clients use them to check a server before sending work, or to wait until it has loaded its data.
func TestPingAndInfoReportThatTheNodeIsNotReady(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		serves, reaches error
		pong, loading   string
	}{
		{nil, nil, "+PONG", "loading:0"},
		{errors.New("why"), nil, "-LOADING Redis is loading the dataset in memory", "loading:1"},
		{nil, errors.New("why"), "-CLUSTERDOWN why", "loading:0"},
	} {
		f := newFake(t)
		f.serves = test.serves
		f.reaches = test.reaches
		c := dialRaw(t, "tcp", start(t, f, Config{}))
		if got := c.do(t, "PING"); got != test.pong+"\r\n" {
			t.Errorf("PING: %q, want %s", got, test.pong)
		}
		if got := c.do(t, "INFO", "persistence"); !strings.Contains(got, test.loading) {
			t.Errorf("INFO: %q, want %s", got, test.loading)
		}
	}
}
