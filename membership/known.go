package membership

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

// PeerStore is where a pool keeps what it wants to know again after a restart.
type PeerStore interface {
	// Load returns what was saved last, nil where nothing was.
	Load() ([]byte, error)
	// Save replaces what is saved. It may take its time.
	Save(data []byte) error
}

// knownPeer is one node that was met.
type knownPeer struct {
	Name   string `json:"name"`
	Gossip string `json:"gossip"`
}

// savedPeer is an element of the saved list. The first has only Format and Seedless, and releases that save
// no format skip it because it has no address.
type savedPeer struct {
	knownPeer
	Format int `json:"format,omitempty"`
	// Seedless lists the nodes without seeds, including those that have left the ring; see call.go.
	Seedless []knownPeer `json:"seedless,omitempty"`
}

const knownFormat = 1

// SavedAddrs returns the gossip addresses that a pool has saved, sorted. It is for package server.
func SavedAddrs(from PeerStore) ([]string, error) {
	known, _, err := loadKnown(from)
	return slices.Sorted(maps.Values(known)), err
}

// loadKnown returns the gossip addresses of the nodes that were met in an
// earlier life, by name, and the nodes without seeds.
func loadKnown(from PeerStore) (addrs map[string]string, seedless []knownPeer, err error) {
	data, err := from.Load()
	if err != nil {
		return nil, nil, fmt.Errorf("load known peers: %w", err)
	}
	if data == nil {
		return nil, nil, nil
	}
	var peers []savedPeer
	if err := json.Unmarshal(data, &peers); err != nil {
		return nil, nil, fmt.Errorf("load known peers: %w", err)
	}
	addrs = make(map[string]string, len(peers))
	for _, p := range peers {
		if err := feature.CheckFormat(p.Format, knownFormat); err != nil {
			return nil, nil, fmt.Errorf("load known peers: %w", err)
		}
		if _, _, err := splitSeed(p.Gossip); err == nil {
			addrs[p.Name] = p.Gossip
		}
		seedless = append(seedless, slices.DeleteFunc(p.Seedless, knownPeer.invalid)...)
	}
	return addrs, seedless, nil
}

func saveKnown(to PeerStore, peers, seedless []knownPeer) error {
	saved := []savedPeer{{Format: knownFormat, Seedless: seedless}}
	for _, p := range peers {
		saved = append(saved, savedPeer{knownPeer: p})
	}
	data, err := json.Marshal(saved)
	if err == nil {
		err = to.Save(data)
	}
	if err != nil {
		return fmt.Errorf("save known peers: %w", err)
	}
	return nil
}

// recall takes in the nodes that were met in an earlier life.
func (p *Pool) recall() {
	if p.cfg.Known == nil {
		return
	}
	loaded, seedless, err := loadKnown(p.cfg.Known)
	if err != nil { // the seeds still do, so it is no reason not to start
		p.log.Warn("cannot load the saved peer addresses", "error", err)
	}
	delete(loaded, p.cfg.Name)
	p.table.recall(loaded)
	p.first.learn(seedless)
}

// remember saves the known peers whenever they have changed, until ctx ends.
// One save that is missing costs nothing but a slower start.
func (p *Pool) remember(ctx context.Context) {
	if p.cfg.Known == nil {
		return
	}
	var saved, savedSeedless []knownPeer
	for range sleep.Ticks(ctx, p.cfg.Timing.Probe) {
		peers := p.table.known()
		seedless := p.first.seedless()
		if slices.Equal(peers, saved) && slices.Equal(seedless, savedSeedless) {
			continue
		}
		if err := saveKnown(p.cfg.Known, peers, seedless); err == nil {
			saved = peers
			savedSeedless = seedless
		} else if p.logged.Allow("save") {
			p.log.Warn("cannot save the peer addresses", "error", err)
		}
	}
}
