package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/network/backupproto"
)

// This file has what runs beside the rows: writers, exports and backups.

// withWriters calls do while other clients set random ones of the keys to "v", 1,000 times a second. They do not wait
// for each other, so a locked key does not stop them. It returns their first error.
func (c *compatCluster) withWriters(keys []string, do func()) error {
	const clients = 400
	pool := redis.NewClient(&redis.Options{
		Addr: c.others[1].ip + ":6379", PoolSize: clients, MaxRetries: -1, ReadTimeout: compatPatience, DisableIdentity: true,
	})
	defer pool.Close()
	write := func() error { return pool.Set(c.t.Context(), keys[rand.IntN(len(keys))], "v", 0).Err() }
	var writes errgroup.Group
	writes.SetLimit(clients)
	ctx, stop := context.WithCancel(c.t.Context())
	writes.Go(func() error {
		for ticks := time.Tick(time.Millisecond); ctx.Err() == nil; <-ticks {
			writes.TryGo(write)
		}
		return nil
	})
	first := write()
	do()
	stop()
	if err := cmp.Or(first, writes.Wait()); err != nil {
		return fmt.Errorf("a concurrent SET: %w", err)
	}
	return nil
}

const (
	// The ballast keeps an export running, because it does not fit into the sockets' buffers.
	ballastKeys   = 240
	socketBuffers = 10 << 20
)

func storeBallast(c *compatCluster) {
	c.require(fmt.Sprintf("<%d;SET ballast# @100000>", ballastKeys))
}

// during calls do while an export or a backup runs. It returns an error unless that succeeds with all of the ballast.
func (c *compatCluster) during(command string, do func()) error {
	args := []string{command}
	if command == "backup" {
		args = append(args, c.t.TempDir())
	}
	proxy := startExportProxy(c.others[0])
	defer proxy.Close()
	var out stepOutput
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		out = c.runCommand(5*compatPatience, proxy.URL, "", args...)
	}()
	select {
	case <-proxy.began:
		do()
	case <-exited:
	}
	proxy.release()
	<-exited

	switch {
	case out.failed:
		return fmt.Errorf("the %s failed: %s", command, out.stderr)
	case proxy.exports.Load() > 1: // On a large cluster, the next attempt would be aborted too.
		return fmt.Errorf("the %s had to start again", command)
	case proxy.bytesAfterRelease.Load() < socketBuffers:
		return errors.New("the export may have ended before the requests")
	case command == "backup":
		return c.try(fmt.Sprintf(`cli restore '%s' --prefix ballast --dry-run => \b%d\b`, args[1], ballastKeys))
	}
	if count := strings.Count(out.text, `"key":"ballast`); count != ballastKeys {
		return fmt.Errorf("the export has %d of %d keys", count, ballastKeys)
	}
	return nil
}

// exportProxy slows down exports until it is released, as if the cluster were large.
type exportProxy struct {
	*httptest.Server
	began             chan struct{}
	holding           context.Context
	release           func()
	exports           atomic.Int64
	bytesAfterRelease atomic.Int64
}

func startExportProxy(n *node) *exportProxy {
	p := &exportProxy{began: make(chan struct{})}
	p.holding, p.release = context.WithCancel(context.Background())
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.ip + ":8080"})
	forward.Transport = browser.Transport
	forward.ErrorLog = log.New(io.Discard, "", 0)
	forward.ModifyResponse = func(r *http.Response) error {
		savesReceipt := strings.HasPrefix(r.Request.Header.Get(backupproto.ReceiptHeader), string(backupproto.Save))
		if r.Request.URL.Path == "/v1/export" && !savesReceipt {
			r.Body = heldExport{r.Body, p}
			if p.exports.Add(1) == 1 {
				close(p.began)
			}
		}
		return nil
	}
	p.Server = httptest.NewServer(forward)
	return p
}

type heldExport struct {
	io.ReadCloser
	proxy *exportProxy
}

// Read passes on 50 KB a second until the release, which keeps the node from closing the stream as stalled.
func (e heldExport) Read(buf []byte) (int, error) {
	if sleep.For(e.proxy.holding, 100*time.Millisecond) {
		return e.ReadCloser.Read(buf[:min(len(buf), 5000)])
	}
	n, err := e.ReadCloser.Read(buf)
	e.proxy.bytesAfterRelease.Add(int64(n))
	return n, err
}
