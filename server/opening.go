package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/redisapi"
)

// errOpening is returned to clients while the store is being opened.
var errOpening = fmt.Errorf("%w: the store is being opened", node.ErrNotReady)

// whileOpening serves clients while do opens the store, so that health checks see a node that is live but not
// ready from the moment it starts.
func (i *instance) whileOpening(ctx context.Context, do func() error) error {
	return i.answerWhile(ctx, newOpening(i.Name, i.Store.redacted()), do)
}

// clientBackend is what the HTTP and Redis servers need of a node.
type clientBackend interface {
	httpapi.Node
	redisapi.Node
}

// answerWhile answers clients from b until do returns.
func (i *instance) answerWhile(ctx context.Context, b clientBackend, do func() error) error {
	const drain = 200 * time.Millisecond
	httpCfg := i.httpAccess()
	httpCfg.Timeouts.Drain = drain
	api, err := httpapi.New(httpCfg, b, i.Logger.Named("http"), prometheus.NewRegistry())
	if err != nil {
		return err
	}
	serving, stop := context.WithCancel(ctx)
	defer stop()
	giveBack := []func() error{i.lend(serving, i.http, api.Serve)}
	if i.redis != nil {
		redisCfg := i.redisAccess()
		redisCfg.Drain = drain
		resp := redisapi.New(redisCfg, b, i.Logger.Named("redis"))
		giveBack = append(giveBack, i.lend(serving, i.redis, resp.Serve))
	}
	for _, l := range []net.Listener{i.sentinel, i.cluster, i.standby} {
		if l != nil {
			giveBack = append(giveBack, i.lend(serving, l, closeConnections))
		}
	}
	err = do()
	stop()
	for _, back := range giveBack {
		err = errors.Join(err, back())
	}
	return err
}

// lend runs serve on l until ctx is done, without letting it close l. giveBack waits for serve to return, and
// makes l usable again.
func (i *instance) lend(ctx context.Context, l net.Listener, serve func(context.Context, net.Listener) error) (giveBack func() error) {
	tcp := l.(socket.DirectListener)
	served := make(chan error, 1)
	go func() { served <- serve(ctx, i.tls.Clients(&borrowed{DirectListener: tcp})) }()
	return func() error {
		// Having to disconnect a client must not prevent startup.
		if cut := <-served; cut != nil {
			i.Logger.Debug("a client was disconnected when the store opened", "error", cut)
		}
		return tcp.SetDeadline(time.Time{})
	}
}

// closeConnections closes each connection of l until ctx ends, so that its client asks the next node
// without waiting for a timeout.
func closeConnections(ctx context.Context, l net.Listener) error {
	var accepting sync.WaitGroup
	defer accepting.Wait()
	accepting.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_ = c.Close()
		}
	})
	<-ctx.Done()
	return l.Close()
}

// borrowed wraps a listener for a temporary server, which must not close the socket.
type borrowed struct {
	socket.DirectListener
	returned atomic.Bool
}

// Accept implements net.Listener.
func (b *borrowed) Accept() (net.Conn, error) {
	c, err := b.DirectListener.Accept()
	if err != nil && b.returned.Load() {
		return nil, net.ErrClosed
	}
	return c, err
}

// Close interrupts Accept, but leaves the socket open.
func (b *borrowed) Close() error {
	b.returned.Store(true)
	return b.SetDeadline(time.Unix(1, 0))
}

// opening stands in for the node while its store is being opened.
type opening struct {
	unavailable
	store string
	since time.Time
}

func newOpening(name, store string) opening {
	return opening{unavailable: unavailable{name: name, err: errOpening}, store: store, since: time.Now()}
}

// Status reports that the node is down because it is still opening its store.
func (o opening) Status(context.Context) (node.Status, error) {
	advice := remedy.Manual(remedy.Wait, "Wait, or check the disk or storage server: recovering a large store after a crash takes minutes.")
	return node.Status{State: health.Down, Problems: []health.Problem{{
		Kind: problemkind.StoreOpening, State: health.Down, Node: o.name,
		What:   fmt.Sprintf("%s has been opening its store, %s, for %s", o.name, o.store, time.Since(o.since).Round(time.Second)),
		Advice: advice, Do: advice.Render(remedy.Unknown),
	}}}, nil
}
