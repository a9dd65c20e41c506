package node

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/ring"
)

// Change is a ring change in progress.
//
// Deprecated: Use [health.Change].
type Change = health.Change

// Stats is what a node reports about itself to other nodes.
//
// Deprecated: Use [health.Stats].
type Stats = health.Stats

// RosterSubstrate sends one kind of question to other nodes.
//
// Deprecated: Use [Asker].
type RosterSubstrate struct{ asker untypedAsker }

// AttachRoster sets the function that answers [RosterSubstrate.Ask] for one kind of question. It must be called before Run.
//
// Deprecated: Use [Question.Register].
func (n *Node) AttachRoster(question string, answer func(context.Context, json.RawMessage) (any, error)) RosterSubstrate {
	n.addAnswer(question, answer)
	return RosterSubstrate{untypedAsker{n: n, question: question, level: feature.Roster, whileResponsive: true}}
}

// Members returns the other nodes that are up and can answer.
func (s RosterSubstrate) Members() []string { return s.asker.members() }

// Ask calls another node's answer function. It gives up on a node that is silent for half a second.
func (s RosterSubstrate) Ask(ctx context.Context, member string, in, out any) error {
	return s.asker.ask(ctx, member, in, out)
}

// AttachSentinel sets the function that answers the Sentinel heartbeats of other members, and returns one
// that sends them. It must be called before Run.
//
// Deprecated: Use [Question.Register].
func (n *Node) AttachSentinel(
	answer func(context.Context, json.RawMessage) (any, error),
) (ask func(ctx context.Context, member string, in, out any) error) {
	const question = "sentinel"
	if answer != nil {
		n.addAnswer(question, answer)
	}
	return untypedAsker{n: n, question: question}.ask
}

// applyDeprecated derives unset fields from their deprecated counterparts.
func (cfg *Config) applyDeprecated() {
	r := &cfg.Ring
	r.Founder = r.Founder || cfg.Founder
	r.FoundingWait = cmp.Or(r.FoundingWait, cfg.FoundingWait)
	r.Partitions = cmp.Or(r.Partitions, cfg.Partitions)
	r.Replicas = cmp.Or(r.Replicas, cfg.Replicas)
	r.ForgetAfter = cmp.Or(r.ForgetAfter, cfg.ForgetAfter)
	if cfg.Secrets == nil && cfg.Secret != "" {
		secrets := [][]byte{[]byte(cfg.Secret)}
		cfg.Secrets = func() [][]byte { return secrets }
	}
}

// underReplicated computes Upkeep.UnderReplicated.
func underReplicated(r *ring.Ring, view *membership.View) (partitions int) {
	absent := make([]bool, len(r.Members()))
	for i, m := range r.Members() {
		seen, known := view.Find(m.Name)
		absent[i] = !known || seen.Status == membership.Down || seen.Storage != m.Storage
	}
	if !slices.Contains(absent, true) {
		return 0
	}
	for p := range r.Partitions() {
		if slices.ContainsFunc(r.Replicas(p), func(i int) bool { return absent[i] }) {
			partitions++
		}
	}
	return partitions
}
