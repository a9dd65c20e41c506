package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
)

// RawKey returns the key, which may hold any bytes.
func (e *Explanation) RawKey() string {
	if e.KeyB64 != nil {
		return string(e.KeyB64)
	}
	return e.Key
}

// Explain returns the partition and replicas of key, and the version on each replica.
func (c *Client) Explain(ctx context.Context, key string) (*Explanation, error) {
	return c.ExplainIn(ctx, c.db, key)
}

// ExplainIn returns the partition, replicas and versions of a key in database db. See [Client.Explain].
func (c *Client) ExplainIn(ctx context.Context, db int, key string) (*Explanation, error) {
	var doc Explanation
	r := &request{method: http.MethodGet, path: "/v1/explain/"}
	r.setKey(key)
	if db != 0 {
		r.addQuery("db=" + strconv.Itoa(db))
	}
	if err := c.send(ctx, r, func(resp *http.Response) error { return json.NewDecoder(resp.Body).Decode(&doc) }); err != nil {
		return nil, fmt.Errorf("explain %q: %w", key, err)
	}
	return &doc, nil
}

// Cluster returns the cluster's health and members, as seen by the responding node.
func (c *Client) Cluster(ctx context.Context) (*Cluster, error) {
	return getJSON[Cluster](ctx, c, "cluster", "/v1/cluster", "")
}

// Member returns the member with the given name, or nil.
func (c *Cluster) Member(name string) *Member {
	for i := range c.Members {
		if c.Members[i].Name == name {
			return &c.Members[i]
		}
	}
	return nil
}

// Leave decommissions the node at the client's only address: the node drains its data, leaves
// the cluster and exits. Leave returns the node's name once draining has started; poll
// [Client.Cluster] for progress.
//
// It returns [ErrLastMember] for the only member, [ErrBusy] during another rebalance, and
// [ErrBlocked] or [ErrTooFew] if members that are down prevent the change.
// It returns [ErrFull] if a member lacks the space for the change; see [IgnoreSpace].
func (c *Client) Leave(ctx context.Context) (node string, err error) {
	if len(c.nodes) != 1 {
		return "", fmt.Errorf("leave: the client has %d addresses; give only the address of the node to decommission", len(c.nodes))
	}
	// The request is idempotent, so it is not marked as a write and can be retried.
	r := &request{method: http.MethodPost, path: "/v1/cluster/leave", oneNode: true}
	r.applyIgnoreSpace(ctx)
	err = c.send(ctx, r, func(resp *http.Response) error {
		node = resp.Header.Get("ThunderDB-Node")
		return nil
	})
	if err != nil {
		return "", fmt.Errorf("leave: %w", err)
	}
	return node, nil
}

// Forget removes a member that is permanently down. It returns once the removal is committed;
// the member's data is then re-replicated in the background.
//
// It returns [ErrMemberUp] if the member is up and [ErrNoMember] if it does not exist. It
// returns [ErrTooFew] if a majority is down or acknowledged writes could be lost. With force
// it proceeds in that case, and removes every member that is down.
// It returns [ErrFull] if a member lacks the space for the change; see [IgnoreSpace].
func (c *Client) Forget(ctx context.Context, name string, force bool) error {
	return c.changeCluster(ctx, fmt.Sprintf("forget %q", name), "forget/"+escapeKey(name), force)
}

// PlanReplicas is a dry run of [Client.SetReplicas], with the same errors other than [ErrFull]; see [Client.Plan].
func (c *Client) PlanReplicas(ctx context.Context, replicas int) (*ReplicasPlan, error) {
	return getJSON[ReplicasPlan](ctx, c, "replicas", fmt.Sprintf("/v1/cluster/replicas/%d", replicas), "")
}

// SetReplicas changes the replication factor (1 to 7). It returns once the change is
// committed; poll [Client.Cluster] for the progress of the rebalance. It returns [ErrBusy]
// during another rebalance, and [ErrBlocked] or [ErrTooFew] if members that are down prevent
// the change.
// It returns [ErrFull] if a member lacks the space for the change; see [IgnoreSpace].
func (c *Client) SetReplicas(ctx context.Context, replicas int) error {
	return c.changeCluster(ctx, "replicas", fmt.Sprintf("replicas/%d", replicas), false)
}

// PlanLayout is a dry run of [Client.SetLayout], with the same errors other than [ErrFull]; see [Client.Plan].
func (c *Client) PlanLayout(ctx context.Context, layout string) (*LayoutPlan, error) {
	return getJSON[LayoutPlan](ctx, c, "layout", "/v1/cluster/layout/"+escapeKey(layout), "")
}

// SetLayout changes how replicas are placed, to "grouped" or "scattered". It returns once the
// change is committed. It returns [ErrFull] if
// a member lacks the space for the rebalance. Its other errors are those of [Client.SetReplicas].
func (c *Client) SetLayout(ctx context.Context, layout string) error {
	return c.changeCluster(ctx, "layout", "layout/"+escapeKey(layout), false)
}

// Ring returns the whole partition table.
func (c *Client) Ring(ctx context.Context) (*Ring, error) {
	return getJSON[Ring](ctx, c, "ring", "/v1/ring", "")
}

// WhoAmI returns the name and permissions of the client's token.
func (c *Client) WhoAmI(ctx context.Context) (*Identity, error) {
	return getJSON[Identity](ctx, c, "whoami", "/v1/whoami", "")
}

// Document returns the raw response body of a GET request. The path, such as "/v1/cluster",
// must already be escaped.
func (c *Client) Document(ctx context.Context, path string) ([]byte, error) {
	body, err := c.getBody(ctx, path, "")
	if err != nil {
		return nil, fmt.Errorf("get %s: %w", path, err)
	}
	return body, nil
}

// Ready checks /readyz at each address and returns nil at the first node that is ready to
// serve. Otherwise it returns the errors of all nodes.
func (c *Client) Ready(ctx context.Context) error {
	return c.probe(ctx, "/readyz", "not ready")
}

// Started is like [Client.Ready] for /startupz: it succeeds once a node has joined and
// received its data, regardless of later failures.
func (c *Client) Started(ctx context.Context) error {
	return c.probe(ctx, "/startupz", "not started")
}

func (c *Client) probe(ctx context.Context, path, failed string) error {
	var errs []error
	queue := slices.Clone(c.nodes)
	for attempt := 0; len(queue) > 0; attempt++ {
		n := queue[0]
		r := &request{method: http.MethodGet, path: path}
		r.failover = failover{nodes: queue, movable: attempt < len(c.nodes)}
		queue = queue[1:]
		f := c.try(ctx, n, r, func(*http.Response) error { return nil })
		if f == nil {
			return nil
		}
		if errors.Is(f.err, errAbandoned) { // It may be slow, and the only node that passes.
			queue = append(queue, n)
			continue
		}
		errs = append(errs, f.err)
	}
	return fmt.Errorf("%s: %w", failed, errors.Join(errs...))
}

func (c *Client) getBody(ctx context.Context, path, query string) ([]byte, error) {
	var body []byte
	r := &request{method: http.MethodGet, path: path, query: query}
	err := c.send(ctx, r, func(resp *http.Response) (err error) {
		body, err = readBody(resp)
		if err != nil {
			return err
		}
		return checkWhole(resp, body)
	})
	return body, err
}

// checkWhole returns an error if a JSON response without a length is invalid. A proxy can hide that it broke off.
func checkWhole(resp *http.Response, body []byte) error {
	if resp.ContentLength < 0 && mediaTypeOf(resp) == "application/json" && !json.Valid(body) {
		return fmt.Errorf("the response was truncated: %w", io.ErrUnexpectedEOF)
	}
	return nil
}

// changeCluster posts to a route below /v1/cluster/. what names the operation in the error.
func (c *Client) changeCluster(ctx context.Context, what, route string, force bool) error {
	r := &request{method: http.MethodPost, path: "/v1/cluster/" + route, write: true}
	if force {
		r.query = "force=true"
	}
	r.applyIgnoreSpace(ctx)
	if err := c.send(ctx, r, func(*http.Response) error { return nil }); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}
