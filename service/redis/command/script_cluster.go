package command

import (
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/service/redis/keyscan"
	"github.com/thunderdb/thunderdb/service/redis/roster"
	"github.com/thunderdb/thunderdb/service/redis/script"
)

// Cluster is what scripts can ask of their node, besides keys. Without it, those commands fail.
type Cluster struct {
	Keys interface {
		List(ctx context.Context, req node.ListRequest) (node.Page, error)
		Atomic(build node.PageBuilder) node.PageSource
		Count(ctx context.Context) ([]node.KeyCount, error)
		Ring() *ring.Ring
	}
	Roster    *roster.Roster
	Bookmarks *keyscan.Bookmarks
}

// clusterCommands returns the commands that wait for other nodes, and so run only at the executor.
func clusterCommands() []*scriptCallable {
	define := func(name string, arity int, ask func(*host, [][]byte) (resp.Value, error)) *scriptCallable {
		return &scriptCallable{Spec: Spec{Name: name, Arity: arity}, ask: ask}
	}
	return []*scriptCallable{
		define("keys", 2, (*host).keys), define("scan", -2, (*host).scan),
		define("randomkey", 1, (*host).randomKey), define("dbsize", 1, (*host).dbSize), define("info", -1, (*host).info),
		define("pubsub|channels", -2, (*host).pubsub), define("pubsub|shardchannels", -2, (*host).pubsub),
		define("pubsub|numsub", -2, (*host).pubsub), define("pubsub|shardnumsub", -2, (*host).pubsub), define("pubsub|numpat", 2, (*host).pubsub),
	}
}

func (h *host) askCluster(cmd *scriptCallable, args [][]byte) (resp.Value, error) {
	switch {
	case h.view == nil:
		return resp.Value{}, ErrSecondKey
	case h.engine.cluster.Keys == nil:
		return resp.Fail(errNotInScript), nil
	}
	return cmd.ask(h, args)
}

// wait is txn.Tx.Wait that SCRIPT KILL interrupts.
func (h *host) wait(f func(context.Context) error) error {
	tx := h.view.tx
	return tx.Wait(func(ctx context.Context) error {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		killed := tx.Interrupted()
		go func() {
			select {
			case <-killed:
				cancel(script.ErrKilled)
			case <-ctx.Done():
			}
		}()
		err := f(ctx)
		if errors.Is(context.Cause(ctx), script.ErrKilled) {
			tx.Abort(script.ErrKilled)
		}
		return err
	})
}

func (h *host) info(args [][]byte) (reply resp.Value, err error) {
	err = h.wait(func(ctx context.Context) error {
		reply = resp.String(h.engine.cluster.Roster.Local.Info(ctx, h.job.Grant, args[1:]))
		return nil
	})
	return reply, err
}

func (h *host) pubsub(args [][]byte) (reply resp.Value, err error) {
	err = h.wait(func(ctx context.Context) (err error) {
		if reply, err = PubSub(ctx, h.engine.cluster.Roster, h.job.Grant, args, h.Reserve); err != nil && !Retryable(err) {
			reply = resp.Fail(err)
			err = nil
		}
		return err
	})
	return reply, err
}

// receivers returns the reply to a PUBLISH or SPUBLISH. If that is not cached, a coordinator cannot wait for it.
func (h *host) receivers(sharded bool, channel []byte) (resp.Value, error) {
	k := roster.Channels
	if sharded {
		k = roster.Shards
	}
	r := h.engine.cluster.Roster
	wait := func(func(context.Context)) error { return ErrRunAgain }
	switch {
	case h.job.Roster != nil:
		r = h.job.Roster
		wait = func(f func(context.Context)) error { f(context.Background()); return nil }
	case r == nil && h.view == nil: // the client's node has a roster
		return resp.Value{}, ErrRunAgain
	case r == nil:
		return resp.Int(0), nil
	case h.view != nil:
		wait = func(f func(context.Context)) error {
			return h.wait(func(ctx context.Context) error { f(ctx); return nil })
		}
	}
	n, err := r.Receivers(k, channel, wait)
	return resp.Int(n), err
}
