package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/mux"
)

// sampleKeys returns keys of the records file.
func sampleKeys(count int) (keys []string) {
	for i := range count {
		keys = append(keys, key36(i*37%few))
	}
	return keys
}

// BenchmarkLocal compares one node that holds a million records with the least
// that gorilla/mux and a map can do.
func BenchmarkLocal(b *testing.B) {
	need(b, "wrk")
	n, bare := startCluster(b, 1)[0], startBareMux(b)
	path := records(b, million)
	n.load(path)
	bare.load(path)
	keys := sampleKeys(10_000)
	for _, c := range []struct {
		name string
		load
	}{
		{"GET", load{http.MethodGet, keys, 100}},
		{"PUT", load{http.MethodPut, keys, 100}},
		{"PUT-one-key", load{http.MethodPut, keys[:1], 100}},
	} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				ours, theirs := compare(b,
					func() measured { return wrk(b, n.base, c.load) }, func() measured { return wrk(b, bare.base, c.load) })
				report(b, ours, theirs, "bare-mux")
			}
		})
	}
}

// BenchmarkTLS compares a cluster that speaks TLS with one that does not.
func BenchmarkTLS(b *testing.B) {
	need(b, "wrk")
	path := records(b, few)
	for _, count := range []int{1, 3} {
		protected, plain := newNodes(b, count), newNodes(b, count)
		var hosts []string
		for _, n := range protected {
			hosts = append(hosts, n.ip)
		}
		dir := makeCerts(b, hosts...)
		token, ca := strings.TrimSpace(read(b, filepath.Join(dir, "token"))), filepath.Join(dir, "ca.crt")
		for _, n := range plain {
			n.opts.Token = token
		}
		for _, n := range protected {
			n.base, n.opts = "https://"+n.ip+":8080", clientOf(b, dir, ca)
			n.opts.Token = token
			n.args = append(n.args, "--tls-ca", ca, "--tls-cert", filepath.Join(dir, "node.crt"), "--tls-key", filepath.Join(dir, "node.key"))
		}
		for _, nodes := range [][]*node{protected, plain} {
			for i, n := range nodes {
				n.args = append(n.args, "--token", token)
				if i > 0 {
					n.args = append(n.args, "--join", nodes[0].ip+":7946")
				}
				n.start()
			}
			awaitMembers(b, nodes, count)
			if _, stderr, code := nodes[0].try("import", path, "--token", token, "--tls-ca", ca); code != 0 {
				b.Fatalf("import: %s", stderr)
			}
		}
		keys := sampleKeys(10_000)
		for _, method := range []string{http.MethodGet, http.MethodPut} {
			b.Run(fmt.Sprintf("%s/nodes=%d", method, count), func(b *testing.B) {
				for b.Loop() {
					l, show := load{method, keys, 100}, "Authorization: Bearer "+token
					ours, theirs := compare(b,
						func() measured { return wrk(b, protected[0].base, l, "-H", show) },
						func() measured { return wrk(b, plain[0].base, l, "-H", show) })
					report(b, ours, theirs, "plain")
				}
			})
		}
	}
}

// bareMux is a process that serves GET and PUT from a map, through gorilla/mux:
// the stack's own limit.
type bareMux struct{ base string }

// muxAddress is the variable that makes this test binary a bare mux server.
const muxAddress = "E2E_BARE_MUX"

func startBareMux(b *testing.B) *bareMux {
	b.Helper()
	m := &bareMux{base: "http://127.0.0.1:" + freePort(b)}
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), muxAddress+"="+strings.TrimPrefix(m.base, "http://"))
	startUntilCleanup(b, cmd)
	await(b, 10*time.Second, func() error {
		if r := send(http.MethodGet, m.base+"/v1/kv/none", ""); r.status != 404 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	return m
}

func (m *bareMux) load(path string) {
	if r := send(http.MethodPost, m.base+"/load", path); r.status != 200 {
		panic(fmt.Sprintf("bare mux: %+v", r))
	}
}

// serveBareMux is the whole of such a server.
func serveBareMux(addr string) error {
	var mu sync.RWMutex
	held := map[string][]byte{}
	r := mux.NewRouter()
	r.HandleFunc("/v1/kv/{key}", func(w http.ResponseWriter, r *http.Request) {
		mu.RLock()
		value, ok := held[mux.Vars(r)["key"]]
		mu.RUnlock()
		if !ok {
			http.NotFound(w, r)
			return
		}
		_, _ = w.Write(value)
	}).Methods(http.MethodGet)
	r.HandleFunc("/v1/kv/{key}", func(w http.ResponseWriter, r *http.Request) {
		value, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		mu.Lock()
		held[mux.Vars(r)["key"]] = value
		mu.Unlock()
		w.WriteHeader(http.StatusNoContent)
	}).Methods(http.MethodPut)
	r.HandleFunc("/load", func(w http.ResponseWriter, r *http.Request) {
		path, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		text, err := os.ReadFile(string(path))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		for line := range strings.Lines(string(text)) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
			held[strings.Clone(key)] = []byte(value)
		}
	})
	server := &http.Server{Addr: addr, Handler: r, ReadHeaderTimeout: time.Second}
	return server.ListenAndServe()
}
