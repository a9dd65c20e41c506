package node

import (
	"context"
	"encoding/json"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/node/peer"
)

// RosterSubstrate is the node as package server uses it for questions about other nodes' clients.
type RosterSubstrate struct {
	n        *Node
	question string
}

// AttachRoster sets the function that answers [RosterSubstrate.Ask] for one kind of question. It must be called before Run.
func (n *Node) AttachRoster(question string, answer func(context.Context, json.RawMessage) (any, error)) RosterSubstrate {
	if n.rosters == nil {
		n.rosters = map[string]peer.AnswerFunc{}
	}
	n.rosters[question] = answer
	return RosterSubstrate{n, question}
}

// Members returns the other nodes that are up and can answer.
func (s RosterSubstrate) Members() (names []string) {
	for _, m := range s.n.pool.View().Nodes() {
		if m.Levels.Supported >= feature.Roster && !s.n.peers.Away(m.Name) {
			names = append(names, m.Name)
		}
	}
	return names
}

// Ask calls another node's answer function. It gives up on a node that is silent for half a second.
func (s RosterSubstrate) Ask(ctx context.Context, member string, in, out any) error {
	client, err := s.n.peers.Client(member)
	if err != nil {
		return err
	}
	return client.AskWhileResponsive(ctx, s.question, in, out)
}
