package health

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
)

// Deployment is how the nodes of a cluster are run. The zero value means that this is unknown.
type Deployment string

const (
	// Compose is docker-compose.yml, which runs all nodes on one machine.
	Compose Deployment = "compose"
	// ComposeMachines is deploy/compose/docker-compose.yml, which runs one node on each machine.
	ComposeMachines Deployment = "compose-machines"
)

// Validate returns an error unless d is empty or one of the constants.
func (d Deployment) Validate() error {
	switch d {
	case "", Compose, ComposeMachines:
		return nil
	}
	return errors.New("want compose or compose-machines")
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

// composeService matches the members that have a service of the same name in docker-compose.yml.
// The service "added" can run all others.
var composeService = regexp.MustCompile(`^thunder[0-9]+$`)

// withStartCommand returns the phrase that follows "Start NAME" in advice, or "" if the command is unknown.
func (d Deployment) withStartCommand(members ...string) string {
	switch d {
	case Compose:
		return " with " + list(composeStartCommands(members))
	case ComposeMachines:
		return " with `docker compose up -d` on " + english.PluralWord(len(members), "its machine", "their machines")
	}
	return ""
}

func composeStartCommands(members []string) (commands []string) {
	var services []string
	for _, name := range members {
		if composeService.MatchString(name) {
			services = append(services, name)
		}
	}
	if len(services) > 0 {
		commands = append(commands, fmt.Sprintf("`docker compose up -d %s`", strings.Join(services, " ")))
	}
	if len(services) < len(members) {
		commands = append(commands, "`docker compose restart added`")
	}
	return commands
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
				State: OK, Warning: "container",
				What: list(names) + " share one container, so they fail together",
				Do: "Add the services thunder4 to thunder6 instead (docs/start/compose.md). Then run " +
					"`docker compose exec thunder1 /thunderdb leave --addr ADDRESS` with the HTTP address of each of these members.",
			})
		}
	}
	return out
}
