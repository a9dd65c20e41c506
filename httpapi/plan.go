package httpapi

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/strictjson"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

const (
	ignoreSpaceParam = "ignore_space"
	// maxPlannedNodes limits the nodes listed in a plan request, to bound its time and memory.
	maxPlannedNodes = 256
)

// changeTopology runs a change within the request's time limit, and applies its ignore_space parameter.
func (s *Server) changeTopology(r *http.Request, change func(context.Context, node.ChangeOptions) error) error {
	query, err := parseQuery(r.URL)
	if err != nil {
		return err
	}
	ignore, err := parseSwitch(query, ignoreSpaceParam)
	if err != nil {
		return err
	}
	ctx := s.deadline(r)
	defer ctx.End()
	err = change(ctx, node.ChangeOptions{IgnoreSpace: ignore})
	if errors.Is(err, kv.ErrFull) && !ignore {
		return fmt.Errorf("%w; add space or a node with the same kind of --store, or delete keys; ignore_space=true (--ignore-space) skips the space check", err)
	}
	return err
}

// planChange serves GET /v1/cluster/plan.
func (s *Server) planChange(w http.ResponseWriter, r *http.Request) error {
	query, err := parseQuery(r.URL)
	if err != nil {
		return err
	}
	intent, err := parseIntent(query)
	if err != nil {
		return err
	}
	ctx := s.deadline(r)
	defer ctx.End()
	f, err := s.node.Preview(ctx, intent)
	if err != nil {
		return err
	}
	doc := planDocument(&f)
	if !seesCounts(w) {
		for i := range doc.Nodes {
			doc.Nodes[i].Receives = 0
			doc.Nodes[i].Frees = 0
		}
	}
	return s.writeJSON(w, doc)
}

// parseIntent parses the topology change to preview. It rejects unknown parameters, because ignoring one would
// preview a different change from the one intended.
func parseIntent(query url.Values) (in topology.Intent, err error) {
	var changes []string
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if err := setIntent(&in, query, name); err != nil {
			return in, err
		}
		modifiesForget := name == "force" || (name == "nodes" && query.Has("forget"))
		if !modifiesForget {
			changes = append(changes, name)
		}
	}
	switch {
	case len(changes) > 1:
		return in, invalid("%s cannot be combined: preview one change at a time", strings.Join(changes, " and "))
	case in.Force && in.Forget == "":
		return in, invalid("force applies only to forget")
	}
	return in, nil
}

func setIntent(in *topology.Intent, query url.Values, name string) (err error) {
	switch value := query.Get(name); name {
	case "leave":
		in.Leave, err = parseSwitch(query, name)
	case "force":
		in.Force, err = parseSwitch(query, name)
	case "replicas":
		in.Replicas, err = parseReplicas(value)
	case "nodes":
		in.Nodes, err = parsePlannedNodes(value)
	case "forget":
		if value == "" {
			return invalid("the member name is missing")
		}
		in.Forget = value
	case "layout":
		layout, err := ring.ParseLayout(value)
		if err != nil {
			return invalid("%v", err)
		}
		in.Layout = &layout
	default:
		return invalid("unknown parameter %.64q: want leave, forget, force, replicas, layout or nodes", name)
	}
	return err
}

func parsePlannedNodes(text string) ([]topology.NodeIntent, error) {
	var settings []client.NodeSettings
	if err := strictjson.Decode([]byte(text), &settings); err != nil {
		return nil, invalid("nodes: want a JSON array of objects with name, weight, zone and capacity: %v", err)
	}
	if len(settings) > maxPlannedNodes {
		return nil, invalid("%d nodes: want at most %d", len(settings), maxPlannedNodes)
	}
	nodes := make([]topology.NodeIntent, len(settings))
	seen := map[string]bool{}
	for i, n := range settings {
		switch {
		case n.Name == "":
			return nil, invalid("node %d has no name", i+1)
		case seen[n.Name]:
			return nil, invalid("node %.64q is listed twice", n.Name)
		case n.Weight < 0 || n.Capacity < 0:
			return nil, invalid("node %.64q has a negative weight or capacity", n.Name)
		case n.Zone != nil:
			if err := membership.CheckZone(*n.Zone); err != nil {
				return nil, invalid("the zone of node %.64q: %v", n.Name, err)
			}
		}
		seen[n.Name] = true
		nodes[i] = topology.NodeIntent(n)
	}
	return nodes, nil
}

func planDocument(f *node.Forecast) client.Plan {
	doc := client.Plan{
		Fits: true, Nodes: make([]client.NodePlan, len(f.Nodes)), Warnings: f.Warnings,
		Before: client.Tolerance(f.Before), After: client.Tolerance(f.After),
	}
	if short := f.Shortage(); short != nil {
		doc.Fits = false
		doc.Shortage = short.Figures
	}
	for i, n := range f.Nodes {
		doc.Nodes[i] = client.NodePlan{
			Name: n.Name, Zone: n.Zone, HeldBefore: n.HeldBefore, HeldAfter: n.HeldAfter, Gained: n.Gained,
			Receives: n.Receives, Frees: n.Frees, Used: n.Used, Peak: n.Peak, Final: n.Final, Capacity: n.Total,
			Space: string(n.Verdict),
		}
	}
	return doc
}
