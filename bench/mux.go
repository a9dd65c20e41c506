package main

import (
	"context"
	"io"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/gorilla/mux"
)

// besideMux compares one node that holds a million records with the least that gorilla/mux and a map can do.
func (p *peers) besideMux(ctx context.Context) error {
	const usedKeys = 10_000
	executable, err := os.Executable()
	if err != nil {
		return err
	}
	bare := &system{
		name: "gorilla/mux", program: executable, nodes: 1, dial: dialHTTP,
		prefix: []string{"env", roleVariable + "=" + roleMux},
		args:   func(c *cluster, i int) ([]string, error) { return []string{c.addr(i, httpPort)}, nil },
	}
	ours := thunderdb(p.program, "one node", 1, 1).variant(", HTTP", dialHTTP)
	ours.load = nil // Both servers get the keys in use with PUT.
	oneKey := mix("writes, one key", part{1, client.put, uniform(keys(1))})
	pair := comparison{"", ours, bare, usedKeys, []workload{workloads[reads], workloads[writes], oneKey}}

	p.table("", "", "ratio to "+bare.name)
	return runAll(ctx, []*system{ours, bare}, func(sides []*cluster) error {
		if _, err := importFile(ctx, sides[0], keys(million)); err != nil {
			return err
		}
		return p.compare(ctx, pair, sides)
	})
}

// serveBareMux serves GET and PUT from a map, which starts with a million records.
func serveBareMux(addr string) error {
	var mu sync.RWMutex
	held := map[string][]byte{}
	for _, key := range keys(million) {
		held[key] = []byte(valueOf(key))
	}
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
	server := &http.Server{Addr: addr, Handler: r, ReadHeaderTimeout: time.Second}
	return server.ListenAndServe()
}
