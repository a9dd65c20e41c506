package health

import (
	"errors"
	"maps"
	"net"
	"slices"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// Deployment is how the nodes of a cluster are run. The zero value means that this is unknown.
type Deployment string

const (
	// Compose is docker-compose.yml, which runs all nodes on one machine.
	Compose = Deployment(remedy.Compose)
	// ComposeMachines is deploy/compose/docker-compose.yml, which runs one node on each machine.
	ComposeMachines = Deployment(remedy.ComposeMachines)
)

// Validate returns an error unless d is empty, one of the constants, "kubernetes" or "systemd".
func (d Deployment) Validate() error {
	switch remedy.Deployment(d) {
	case remedy.Unknown, remedy.Compose, remedy.ComposeMachines, remedy.Kubernetes, remedy.Systemd:
		return nil
	}
	return errors.New("want compose, compose-machines, kubernetes or systemd")
}

// deploymentOf returns the first deployment that a node reports. Nodes of earlier releases report none.
func deploymentOf(stats map[string]Stats) Deployment {
	for _, name := range slices.Sorted(maps.Keys(stats)) {
		if d := stats[name].Deployment; d != "" {
			return d
		}
	}
	return ""
}

// sharedContainers warns of members that run in one container. Compose gives each container its own
// IP address, so this also finds nodes of earlier releases.
func (v *View) sharedContainers() (out []Problem) {
	if deploymentOf(v.Stats) != Compose {
		return nil
	}
	byHost := map[string][]string{}
	for _, n := range v.Pool.Nodes() {
		host, _, err := net.SplitHostPort(n.Gossip)
		_, answered := v.Stats[n.Name] // The address of a stopped container may have been reused.
		if err == nil && answered {
			byHost[host] = append(byHost[host], n.Name)
		}
	}
	for _, host := range slices.Sorted(maps.Keys(byHost)) {
		if names := byHost[host]; len(names) > 1 {
			out = append(out, Problem{
				Kind: problemkind.SharedContainer, State: OK, Warning: "container",
				What: list(names) + " share one container, so they fail together",
				Advice: remedy.Manual(remedy.AddNodes, "Add the services thunder4 to thunder6 instead (docs/start/compose.md). Then run "+
					"`docker compose exec thunder1 /thunderdb leave --addr ADDRESS` with the HTTP address of each of these members."),
			})
		}
	}
	return out
}
