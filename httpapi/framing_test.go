package httpapi

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"net/textproto"
	"strings"
	"testing"
)

const (
	putLength  = "PUT /v1/kv/a HTTP/1.1\r\nHost: n\r\nContent-Length: 1\r\n\r\nv"
	putChunked = "PUT /v1/kv/b HTTP/1.1\r\nHost: n\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nv\r\n0\r\n\r\n"
	getKey     = "GET /v1/kv/b HTTP/1.1\r\nHost: n\r\n\r\n"
	smuggled   = "PUT /v1/kv/smuggled HTTP/1.1\r\nHost: n\r\nContent-Length: 1\r\n\r\nv"
)

// twoEnds are requests with ambiguous framing: a proxy and the node may disagree about where they end.
var twoEnds = []string{
	strings.Replace(putChunked, "Host", "Content-Length: 64\r\nHost", 1),
	strings.Replace(putChunked, "Host", "Long: "+strings.Repeat("x", 5000)+"\r\nContent-Length: 64\r\nHost", 1),
	strings.Replace(putChunked, "\r\n\r\n", "\r\ncONTENT-length:64\r\n\r\n", 1),
	strings.Replace(putChunked, "\r\n\r\n", "\r\nA: b\r\n \r\nContent-Length:\r\n\t64\r\n\r\n", 1), // folded
	"PUT /v1/kv/b HTTP/1.1\nHost: n\nTransfer-Encoding: chunked\nContent-Length: 64\n\n0\r\n\r\n",
	strings.Replace(putLength, "1.1\r\n", "1.0\r\nConnection: keep-alive\r\nTransfer-Encoding: chunked\r\n", 1),
}

// The connection is then closed, whichever requests came before. A request that is only chunked is served normally.
func TestRejectsContentLengthWithTransferEncoding(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	addr := start(t, f.serve(t, Config{}))
	for _, request := range twoEnds {
		c := dial(t, addr)
		in := bufio.NewReader(c)
		for _, before := range []string{putChunked, putLength, putChunked, getKey, putChunked} {
			if resp, body := exchangeRaw(t, c, in, before); resp.StatusCode >= 300 || resp.Close {
				t.Fatalf("%q: got %s %s, want success and an open connection", before, resp.Status, body)
			}
		}
		resp, body := exchangeRaw(t, c, in, request+smuggled)
		if resp.StatusCode != 400 || !resp.Close || !strings.Contains(body, "Transfer-Encoding") {
			t.Fatalf("%q: got %s %s, want a 400 that names Transfer-Encoding and closes the connection", request, resp.Status, body)
		}
		if rest, _ := io.ReadAll(in); len(rest) > 0 {
			t.Errorf("after the response to %q: got %q, want nothing more", request, rest)
		}
	}
}

// FuzzTwoEnds sends requests in pieces of any length. Nothing is answered after a request with ambiguous framing, and
// that request is refused if it is the first.
func FuzzTwoEnds(f *testing.F) {
	for _, request := range twoEnds {
		for _, before := range []string{"", getKey, putLength, putChunked, putChunked + putLength + getKey} {
			f.Add([]byte(before+request+smuggled), []byte{})
			f.Add([]byte(before+request+smuggled), []byte{byte(len(before)), 1})
			f.Add([]byte(before+request+smuggled), []byte{byte(len(before) + 70), 30, 20})
			f.Add([]byte(before+request+smuggled), bytes.Repeat([]byte{1}, 600))
		}
	}
	l := &connListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	serveOn(f, newFake(f).serve(f, Config{}), l)
	f.Fuzz(func(t *testing.T, stream, cuts []byte) {
		methods := untilTwoEnds(stream)
		if methods == nil {
			return
		}
		server, client := net.Pipe()
		defer client.Close()
		l.conns <- addressed{said{server, &pieces{stream, cuts}}, 1}
		in := bufio.NewReader(client)
		for answered := 0; ; {
			method := methods[min(answered, len(methods)-1)]
			resp, err := http.ReadResponse(in, &http.Request{Method: method})
			if err != nil {
				return
			}
			_, _ = io.Copy(io.Discard, resp.Body)
			if resp.StatusCode < 200 {
				continue
			}
			answered++
			if answered > len(methods) || len(methods) == 1 && resp.StatusCode < 400 {
				t.Fatalf("request %d of %d: got %s, want the ambiguous request refused and no later one answered",
					answered, len(methods), resp.Status)
			}
		}
	})
}

// pieces is a reader that returns stream in pieces. Each byte of cuts is the length of one, and the last piece has the
// rest.
type pieces struct{ stream, cuts []byte }

func (s *pieces) Read(p []byte) (int, error) {
	if len(s.stream) == 0 {
		return 0, io.EOF
	}
	if len(s.cuts) > 0 {
		p, s.cuts = p[:min(len(p), max(1, int(s.cuts[0])))], s.cuts[1:]
	}
	n := copy(p, s.stream)
	s.stream = s.stream[n:]
	return n, nil
}

// untilTwoEnds returns the methods of the requests in stream, up to and including the first with ambiguous framing. It
// returns nil if there is no such request.
func untilTwoEnds(stream []byte) (methods []string) {
	rest := bytes.NewReader(stream)
	in := bufio.NewReader(rest)
	for {
		head := textproto.NewReader(bufio.NewReader(bytes.NewReader(stream[len(stream)-rest.Len()-in.Buffered():])))
		r, err := http.ReadRequest(in)
		if err != nil {
			return nil
		}
		methods = append(methods, r.Method)
		_, _ = head.ReadLine()
		fields, err := head.ReadMIMEHeader()
		if err == nil && fields["Transfer-Encoding"] != nil && (fields["Content-Length"] != nil || !r.ProtoAtLeast(1, 1)) {
			return methods
		}
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			return nil
		}
	}
}
