package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
)

// TopologyChange is a change for [Client.Plan] to preview. Set at most one of Leave, Forget, Replicas and Layout. If
// none is set, the change includes the nodes that wait to join, and the pending weights and zones.
type TopologyChange struct {
	// Leave decommissions the node at the client's only address.
	Leave bool
	// Forget names a member to remove, and Force is as in [Client.Forget].
	Forget   string
	Force    bool
	Replicas int
	Layout   string
	// Nodes adds nodes or changes members. Together with Forget, it previews a replacement.
	Nodes []NodeSettings
}

// NodeSettings is a node as it would be started. Zero values keep its current settings.
type NodeSettings struct {
	Name     string  `json:"name"`
	Weight   int     `json:"weight,omitempty"`
	Zone     *string `json:"zone,omitempty"`
	Capacity int64   `json:"capacity,omitempty"` // bytes that its store can use
}

// Plan is the estimated effect of a topology change.
type Plan struct {
	// Fits is false if a store lacks the space. Shortage then has the figures.
	Fits     bool       `json:"fits"`
	Shortage string     `json:"shortage,omitempty"`
	Nodes    []NodePlan `json:"nodes"`
	Before   Tolerance  `json:"before"`
	After    Tolerance  `json:"after"`
	Warnings []string   `json:"warnings,omitempty"`
}

// Tolerance is how many nodes, or else whole zones, can be down while all keys stay available.
type Tolerance struct {
	Nodes int `json:"nodes"`
	Zones int `json:"zones"`
}

// NodePlan is the effect of a topology change on one node. Sizes are bytes of its disk or memory.
type NodePlan struct {
	Name string `json:"name"`
	Zone string `json:"zone"`
	// HeldBefore and HeldAfter count the partitions that it is a replica of, and Gained the new ones.
	HeldBefore int   `json:"held_before"`
	HeldAfter  int   `json:"held_after"`
	Gained     int   `json:"gained"`
	Receives   int64 `json:"receives"`
	Frees      int64 `json:"frees"`
	// Used, Peak and Final are how much of Capacity is taken before, during and after the change. All are 0 if unknown.
	Used     int64 `json:"used"`
	Peak     int64 `json:"peak"`
	Final    int64 `json:"final"`
	Capacity int64 `json:"capacity"`
	// Space is "fits", "tight", "short", "evicts" or "unknown". Only "short" makes the cluster refuse the change.
	Space string `json:"space"`
}

// Plan previews a topology change, and never makes it. It returns the errors of the change itself, but reports a lack
// of space in the plan.
func (c *Client) Plan(ctx context.Context, change TopologyChange) (*Plan, error) {
	query := url.Values{}
	if change.Leave {
		if len(c.nodes) != 1 {
			return nil, fmt.Errorf("plan: the client has %d addresses; give only the address of the node to decommission", len(c.nodes))
		}
		query.Set("leave", "true")
	}
	if change.Forget != "" {
		query.Set("forget", change.Forget)
	}
	if change.Force {
		query.Set("force", "true")
	}
	if change.Replicas != 0 {
		query.Set("replicas", strconv.Itoa(change.Replicas))
	}
	if change.Layout != "" {
		query.Set("layout", change.Layout)
	}
	if len(change.Nodes) > 0 {
		nodes, err := json.Marshal(change.Nodes)
		if err != nil {
			return nil, fmt.Errorf("plan: %w", err)
		}
		query.Set("nodes", string(nodes))
	}
	r := &request{method: http.MethodGet, path: "/v1/cluster/plan", query: query.Encode(), oneNode: change.Leave}
	return requestJSON[Plan](ctx, c, "plan", r)
}

type ignoreSpaceKey struct{}

// IgnoreSpace returns a context under which [Client.Leave], [Client.Forget], [Client.SetReplicas] and [Client.SetLayout]
// begin a change even if a member lacks the space for it. Otherwise they return [ErrFull] and change nothing.
func IgnoreSpace(ctx context.Context) context.Context {
	return context.WithValue(ctx, ignoreSpaceKey{}, true)
}

// applyIgnoreSpace adds the option of [IgnoreSpace] to a request.
func (r *request) applyIgnoreSpace(ctx context.Context) {
	if ctx.Value(ignoreSpaceKey{}) != nil {
		r.addQuery("ignore_space=true")
	}
}
