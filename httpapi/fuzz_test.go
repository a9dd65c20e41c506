package httpapi

import (
	"bufio"
	"bytes"
	"errors"
	"net/http"
	"testing"
)

// FuzzRequest checks that no request causes a panic, which the server would report as a 500.
func FuzzRequest(f *testing.F) {
	for _, request := range []string{
		"PUT /v1/kv/a%2Fb?ttl=60s&w=1 HTTP/1.1\r\nHost: x\r\nIf-None-Match: *\r\nContent-Type: text/plain\r\nContent-Length: 1\r\n\r\nv",
		"GET /v1/kv/a?r=all HTTP/1.1\r\nHost: x\r\nThunderDB-Consistency: one\r\nThunderDB-Timeout: 1s\r\nRange: bytes=0-\r\n\r\n",
		"GET /v1/keys?prefix=a&limit=2&cursor=AA&values=true HTTP/1.1\r\nHost: x\r\nAccept: application/json\r\n\r\n",
		"GET /v1/export?prefix=a HTTP/1.1\r\nHost: x\r\n\r\n",
		"POST /v1/batch HTTP/1.1\r\nHost: x\r\nContent-Length: 62\r\n\r\n[{\"op\":\"put\",\"key\":\"a\",\"value\":\"b\",\"ttl\":\"1s\"},{\"op\":\"get\"}] ",
		"POST /v1/bulk?format=csv HTTP/1.1\r\nHost: x\r\nContent-Type: text/csv\r\nTransfer-Encoding: chunked\r\n\r\n4\r\na,1\n\r\n0\r\n\r\n",
		"POST /put HTTP/1.1\r\nHost: x\r\nContent-Length: 21\r\n\r\n{\"a\":\"b\",\"c\":[1,null]}",
		"POST /batch HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n[\"a\",\"b\"]",
		"POST /v1/cluster/replicas/3?force=true HTTP/1.1\r\nHost: x\r\n\r\n",
		"DELETE /delete/%00%ff HTTP/1.0\r\n\r\n",
		"OPTIONS * HTTP/1.1\r\nHost: x\r\n\r\n",
	} {
		f.Add([]byte(request))
	}
	node := newFake(f)
	node.leave = func() error { return nil }
	node.forget = func(string, bool) error { return nil }
	node.copies = func(int) error { return nil }
	s := node.serve(f, Config{Limits: Limits{Key: 16, Value: 64, BatchOps: 8, BatchBytes: 1024}})
	f.Fuzz(func(t *testing.T, request []byte) {
		r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(request)))
		if err != nil {
			return
		}
		clear(node.Entries)
		w := newRecorder()
		defer func() {
			if p := recover(); p != nil && !errors.Is(p.(error), http.ErrAbortHandler) {
				panic(p)
			}
		}()
		s.ServeHTTP(w, r)
		if w.Code == http.StatusInternalServerError {
			t.Errorf("%q: got %d %s, want any status but 500", request, w.Code, w.Body)
		}
	})
}
