package memcachekv

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
)

// answering returns the address of a server that replies to every line with answer.
func answering(t *testing.T, answer string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				for lines := bufio.NewScanner(conn); lines.Scan(); {
					if _, err := io.WriteString(conn, answer); err != nil {
						return
					}
				}
			}()
		}
	}()
	return l.Addr().String()
}

func TestConnParsesTheValueCASAndTTLOfAnItem(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("x", 10_000)
	for answer, want := range map[string]item{
		"EN\r\n":  {},
		"EN \r\n": {}, // sent by versions before 1.6.18
		"VA 3 c18446744073709551615\r\na\r\n\r\n": {value: []byte("a\r\n"), cas: 1<<64 - 1},
		"VA 0 c7 t-1 \r\n\r\n":                    {value: []byte{}, cas: 7, ttl: -1},
		"VA 10000 c7 t6\r\n" + large + "\r\n":     {value: []byte(large), cas: 7, ttl: 6},
	} {
		got, err := dialed(t, answering(t, answer)).get("k")
		if err != nil || !bytes.Equal(got.value, want.value) || got.cas != want.cas || got.ttl != want.ttl {
			t.Errorf("get with reply %.40q = %.40q, cas %d, ttl %d, %v; want %.40q, cas %d, ttl %d",
				answer, got.value, got.cas, got.ttl, err, want.value, want.cas, want.ttl)
		}
	}
}

// Such a reply must be an error that closes the connection. The huge lengths must not be allocated.
func TestConnRejectsMalformedReplies(t *testing.T) {
	t.Parallel()
	// This error comes from the reply's first line, before any memory is allocated for a value.
	const unexpected = "unexpected reply"
	for _, tt := range []struct{ answer, getCause string }{
		{"\r\n", unexpected},
		{"VA\r\n", unexpected},
		{"VA \r\n", unexpected},
		{"VA 1\r\nx\r\n", unexpected},
		{"VA c1\r\n", unexpected},
		{"VA -1 c1\r\n", unexpected},
		{"VA 1 c1\r\nxyz\r\n", "no terminator"},
		{"VA 99999999 c1\r\n", unexpected},
		{fmt.Sprintf("VA %d c1\r\n", maxItem+1), unexpected},
		{"VA 99999999999999999999 c1\r\n", unexpected},
		{"SERVER_ERROR out of memory\r\n", unexpected},
		{strings.Repeat("x", 20_000), unexpected},
	} {
		addr := answering(t, tt.answer)
		got, err := dialed(t, addr).get("k")
		if err == nil || !strings.Contains(err.Error(), tt.getCause) {
			t.Fatalf("get with reply %.40q = %.40q, %v; want the error %q", tt.answer, got.value, err, tt.getCause)
		}
		err = dialed(t, addr).put("k", nil, 0, 0)
		if err == nil || !strings.Contains(err.Error(), unexpected) {
			t.Fatalf("put with reply %.40q = %v; want the error %q", tt.answer, err, unexpected)
		}
		if final(err) || errors.Is(err, errChanged) {
			t.Errorf("put with reply %.40q = %v; want an error that is neither final nor errChanged", tt.answer, err)
		}
	}
}
