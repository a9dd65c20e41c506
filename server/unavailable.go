package server

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/txn"
)

// unavailable is the backend of a process that runs no node. Every request fails with err.
type unavailable struct {
	name string
	err  error
}

func (u unavailable) Do(context.Context, *kv.Op, []byte) node.Reply {
	return node.Reply{Result: kv.Result{Err: u.err}}
}

func (u unavailable) DoAll(_ context.Context, ops []kv.Op) []node.Reply {
	replies := make([]node.Reply, len(ops))
	for i := range replies {
		replies[i].Err = u.err
	}
	return replies
}

func (u unavailable) Publish(_ context.Context, messages []kv.Op) []int {
	return make([]int, len(messages))
}

func (u unavailable) Atomic(build node.PageBuilder) node.PageSource { return build.From(u.List) }

func (u unavailable) List(context.Context, node.ListRequest) (node.Page, error) {
	return node.Page{}, u.err
}

func (u unavailable) Count(context.Context) ([]node.KeyCount, error) { return nil, u.err }

func (u unavailable) CountSlots(context.Context, keyhash.SlotRange) (node.KeyCount, error) {
	return node.KeyCount{}, u.err
}
func (u unavailable) Flush(context.Context, int) error                     { return u.err }
func (u unavailable) Snapshot(context.Context, func(*kv.Entry) bool) error { return u.err }

func (u unavailable) Explain(context.Context, []byte) (node.Explanation, error) {
	return node.Explanation{}, u.err
}
func (u unavailable) Recover(context.Context, bool) error                            { return u.err }
func (u unavailable) Leave(context.Context, node.ChangeOptions) error                { return u.err }
func (u unavailable) Forget(context.Context, string, bool, node.ChangeOptions) error { return u.err }
func (u unavailable) SetReplicas(context.Context, int, node.ChangeOptions) error     { return u.err }
func (u unavailable) PlanReplicas(context.Context, int) (node.ReplicasPlan, error) {
	return node.ReplicasPlan{}, u.err
}
func (u unavailable) SetLayout(context.Context, ring.Layout, node.ChangeOptions) error { return u.err }
func (u unavailable) PlanLayout(context.Context, ring.Layout) (node.LayoutPlan, error) {
	return node.LayoutPlan{}, u.err
}
func (u unavailable) Preview(context.Context, topology.Intent) (node.Forecast, error) {
	return node.Forecast{}, u.err
}
func (u unavailable) CancelRebalance(context.Context) ([]string, error) {
	return nil, u.err
}
func (u unavailable) Ring() *ring.Ring       { return nil }
func (u unavailable) NextRing() *ring.Ring   { return nil }
func (u unavailable) Serves() error          { return u.err }
func (u unavailable) Ready() error           { return u.err }
func (u unavailable) Reaches() error         { return u.err }
func (u unavailable) Started() error         { return u.err }
func (u unavailable) Name() string           { return u.name }
func (u unavailable) HTTPAddr(string) string { return "" }

func (unavailable) PinTombstones() (int64, func()) { return 0, func() {} }
func (unavailable) Isolated() bool                 { return false }
func (unavailable) LastTransfer(string) time.Time  { return time.Time{} }
func (unavailable) Expired() int64                 { return 0 }

func (u unavailable) Load(context.Context, func(node.Failure)) httpapi.Load { return noLoad{u.err} }

// CheckFeature fails because the cluster's feature level is unknown. Clients must not be told that it is too low.
func (u unavailable) CheckFeature(feature.Level, string) error { return u.err }

func (u unavailable) Engines() service.Engines {
	return service.Engines{Transactions: txn.Unavailable(u.err)}
}

// noLoad is a bulk load that refuses every record.
type noLoad struct{ err error }

func (l noLoad) Add(node.Record) error { return l.err }
func (noLoad) Stored() int64           { return 0 }
func (noLoad) Failed() int64           { return 0 }
func (noLoad) Existing() int64         { return 0 }
func (noLoad) Close() error            { return nil }
