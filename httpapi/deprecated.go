package httpapi

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
)

// Keys is the part of [Node] that reads and writes keys.
//
// Deprecated: Implement [Node].
type Keys interface {
	Do(ctx context.Context, op *kv.Op, dst []byte) node.Reply
	DoAll(ctx context.Context, ops []kv.Op) []node.Reply
}

// Lister is the part of [Node] that lists keys.
//
// Deprecated: Implement [Node].
type Lister interface {
	List(ctx context.Context, req node.ListRequest) (node.Page, error)
	Snapshot(ctx context.Context, visit func(*kv.Entry) bool) error
}

// Cluster is the part of [Node] that describes the cluster.
//
// Deprecated: Implement [Node].
type Cluster interface {
	Status(ctx context.Context) (node.Status, error)
	Explain(ctx context.Context, key []byte) (node.Explanation, error)
	Ring() *ring.Ring
	Ready() error
	Name() string
	HTTPAddr(member string) string
}

// Members is the part of [Node] that removes members.
//
// Deprecated: Implement [Node].
type Members interface {
	Leave(ctx context.Context) error
	Forget(ctx context.Context, name string, force bool) error
}

// Backend assembles a [Node] from parts. All fields are required.
//
// Deprecated: Implement [Node].
type Backend struct {
	Keys    Keys
	Lister  Lister
	Cluster Cluster
	Members Members
	Load    func(ctx context.Context, report func(node.Failure)) Load
}

// Node adapts b for [New]. All probes follow Cluster.Ready, and requests to change the
// replication factor are rejected.
func (b Backend) Node() Node { return backendNode{b.Keys, b.Lister, b.Cluster, b.Members, b.Load} }

type backendNode struct {
	Keys
	Lister
	Cluster
	Members
	load func(context.Context, func(node.Failure)) Load
}

var errFixedReplicas = fmt.Errorf("%w: this backend cannot change the replication factor", client.ErrBadRequest)

func (b backendNode) Load(ctx context.Context, report func(node.Failure)) Load {
	return b.load(ctx, report)
}
func (b backendNode) NextRing() *ring.Ring                   { return nil }
func (b backendNode) Serves() error                          { return b.Ready() }
func (b backendNode) Reaches() error                         { return b.Ready() }
func (b backendNode) Started() error                         { return b.Ready() }
func (b backendNode) SetReplicas(context.Context, int) error { return errFixedReplicas }
func (b backendNode) PlanReplicas(context.Context, int) (node.ReplicasPlan, error) {
	return node.ReplicasPlan{}, errFixedReplicas
}

// applyDeprecated derives unset fields from their deprecated counterparts.
func (cfg *Config) applyDeprecated() error {
	if token := []byte(cfg.Token); cfg.Accepts == nil && len(token) > 0 {
		cfg.Accepts = func(sent string) bool { return subtle.ConstantTimeCompare([]byte(sent), token) == 1 }
	}
	if cfg.Limits.BodyBytes < 0 {
		return errors.New("the body byte limit is negative")
	}
	if cfg.Memory == nil && cfg.Limits.BodyBytes > 0 {
		cfg.Memory = budget.New(int64(cfg.Limits.BodyBytes))
	}
	return nil
}
