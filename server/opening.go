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
	"github.com/thunderdb/thunderdb/internal/base/socket"
	"github.com/thunderdb/thunderdb/internal/engine/txn"
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/redisapi"
	"github.com/thunderdb/thunderdb/ring"
)

// errOpening is why a node that opens its store is not ready.
var errOpening = fmt.Errorf("%w: the store is being opened", node.ErrNotReady)

// whileOpening answers clients while do opens the store, so that whoever watches
// the process hears from it from its first moment: it lives, and is not ready.
func (i *instance) whileOpening(ctx context.Context, do func() error) error {
	b := opening{name: i.Name, store: i.Store.shown(), since: time.Now()}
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

// lend has a listener served until ctx ends. What it returns waits for that, and makes the
// listener as it was.
func (i *instance) lend(ctx context.Context, l net.Listener, serve func(context.Context, net.Listener) error) (giveBack func() error) {
	tcp := l.(socket.DirectListener)
	served := make(chan error, 1)
	go func() { served <- serve(ctx, i.tls.Clients(&borrowed{DirectListener: tcp})) }()
	return func() error {
		// A client that was cut off is no reason not to start.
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

// borrowed is a listener that is given back and not closed.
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

// Close ends Accept, and nothing else.
func (b *borrowed) Close() error {
	b.returned.Store(true)
	return b.SetDeadline(time.Unix(1, 0))
}

// opening is what there is of a node whose store is being opened.
type opening struct {
	name, store string
	since       time.Time
}

func (o opening) Do(context.Context, *kv.Op, []byte) node.Reply {
	return node.Reply{Result: kv.Result{Err: errOpening}}
}

func (o opening) DoAll(_ context.Context, ops []kv.Op) []node.Reply {
	replies := make([]node.Reply, len(ops))
	for i := range replies {
		replies[i].Err = errOpening
	}
	return replies
}

func (o opening) Publish(_ context.Context, messages []kv.Op) []int {
	return make([]int, len(messages))
}

func (o opening) List(context.Context, node.ListRequest) (node.Page, error) {
	return node.Page{}, errOpening
}
func (o opening) Snapshot(context.Context, func(*kv.Entry) bool) error { return errOpening }

// Status says what the node waits for.
func (o opening) Status(context.Context) (node.Status, error) {
	advice := remedy.Manual(remedy.Wait, "Wait, or check the disk or storage server: recovering a large store after a crash takes minutes.")
	return node.Status{State: health.Down, Problems: []health.Problem{{
		Kind: problemkind.StoreOpening, State: health.Down, Node: o.name,
		What:   fmt.Sprintf("%s has been opening its store, %s, for %s", o.name, o.store, time.Since(o.since).Round(time.Second)),
		Advice: advice, Do: advice.Render(remedy.Unknown),
	}}}, nil
}
func (o opening) Explain(context.Context, []byte) (node.Explanation, error) {
	return node.Explanation{}, errOpening
}
func (o opening) Leave(context.Context) error                { return errOpening }
func (o opening) Forget(context.Context, string, bool) error { return errOpening }
func (o opening) SetReplicas(context.Context, int) error     { return errOpening }
func (o opening) PlanReplicas(context.Context, int) (node.ReplicasPlan, error) {
	return node.ReplicasPlan{}, errOpening
}
func (o opening) SetLayout(context.Context, ring.Layout) error { return errOpening }
func (o opening) PlanLayout(context.Context, ring.Layout) (node.LayoutPlan, error) {
	return node.LayoutPlan{}, errOpening
}
func (o opening) Preview(context.Context, topology.Intent) (node.Forecast, error) {
	return node.Forecast{}, errOpening
}
func (o opening) CancelRebalance(context.Context) ([]string, error) {
	return nil, errOpening
}
func (o opening) Ring() *ring.Ring       { return nil }
func (o opening) NextRing() *ring.Ring   { return nil }
func (o opening) Serves() error          { return errOpening }
func (o opening) Ready() error           { return errOpening }
func (o opening) Reaches() error         { return errOpening }
func (o opening) Started() error         { return errOpening }
func (o opening) Name() string           { return o.name }
func (o opening) HTTPAddr(string) string { return "" }

func (o opening) Load(context.Context, func(node.Failure)) httpapi.Load { return noLoad{} }

// Engines has a transaction layer that is not ready. Without one, clients would be told that the cluster
// does not support transactions, and would not try another node.
func (o opening) Engines() service.Engines {
	layer := txn.New(txn.Config{})
	layer.Attach(noSubstrate{})
	return service.Engines{Transactions: layer}
}

// noSubstrate is never enabled, so a layer that does not run calls none of its other methods.
type noSubstrate struct{ txn.Substrate }

func (noSubstrate) Enabled(bool) error { return errOpening }

// noLoad is a bulk load into a store that is being opened.
type noLoad struct{}

func (noLoad) Add(node.Record) error { return errOpening }
func (noLoad) Stored() int64         { return 0 }
func (noLoad) Failed() int64         { return 0 }
func (noLoad) Existing() int64       { return 0 }
func (noLoad) Close() error          { return nil }
