package formation

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"
)

const (
	writeEvery     = time.Second
	requestTimeout = 15 * time.Second
)

// client writes a new key through each node in turn, over HTTP. No fault affects its own links.
type client struct {
	w         *world
	http      *http.Client
	attempts  int
	lastWrite time.Time

	mu           sync.Mutex // guards acknowledged
	acknowledged []write
}

// write is an acknowledged write, whose value equals its key.
type write struct {
	key     string
	cluster string
	began   time.Time
}

func newClient(w *world) *client {
	host := w.net.Host("198.51.100.1")
	transport := &http.Transport{
		DialContext:       func(ctx context.Context, _, addr string) (net.Conn, error) { return host.Dial(ctx, addr) },
		DisableKeepAlives: true,
	}
	return &client{w: w, http: &http.Client{Transport: transport, Timeout: requestTimeout}}
}

// keepWriting starts the next write if it is due.
func (c *client) keepWriting() {
	if time.Since(c.lastWrite) < writeEvery {
		return
	}
	c.lastWrite = time.Now()
	c.attempts++
	m := c.w.machines[c.attempts%len(c.w.machines)]
	if m.running == nil {
		return
	}
	p := m.running.process
	key := fmt.Sprint("key", c.attempts)
	c.w.goroutines.Go(func() { _ = c.put(p, key) }) // Any write may fail during faults.
}

// put writes a key through a process, and records the write if it is acknowledged.
func (c *client) put(p *process, key string) error {
	began := time.Now()
	if _, err := c.request(http.MethodPut, p.addr(httpPort), key, key); err != nil {
		return err
	}
	r := p.current.Load().Node.Ring()
	if r == nil { // The node has restarted since it answered, so the write cannot be attributed to a cluster.
		return nil
	}
	c.w.event("client: %s has acknowledged %s", p.name, key)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acknowledged = append(c.acknowledged, write{key: key, cluster: clusterID(r), began: began})
	return nil
}

// request returns the body of a successful response.
func (c *client) request(method string, to netip.AddrPort, key, body string) (string, error) {
	req, err := http.NewRequest(method, fmt.Sprintf("http://%s/v1/kv/%s", to, key), strings.NewReader(body))
	if err != nil {
		return "", err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode/100 != 2 {
		err = fmt.Errorf("%s: %s", resp.Status, text)
	}
	return string(text), err
}

// verifyWrites writes once more through each node of the ready cluster. It then reads, through each node, all
// writes that this cluster has acknowledged since its last outage.
func (w *world) verifyWrites() {
	c := w.client
	for _, m := range w.machines {
		// The first attempts may fail, because connections to a node that was down are retried with backoff.
		w.await("a write through "+m.name, func() error { return c.put(m.running.process, "last-"+m.name) })
	}
	final := w.census.memberships[w.machines[0].storage].cluster
	c.mu.Lock()
	writes := c.acknowledged
	c.mu.Unlock()
	for _, written := range writes {
		if written.cluster != final.id || written.began.Before(final.lastOutage) {
			continue
		}
		for _, m := range w.machines {
			got, err := c.request(http.MethodGet, m.running.addr(httpPort), written.key, "")
			if err != nil || got != written.key {
				w.t.Fatalf("read the acknowledged key %s through %s: %q, %v", written.key, m.name, got, err)
			}
		}
	}
}
