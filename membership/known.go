package membership

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

// PeerStore persists the addresses of known nodes, so that a pool can find them again after a restart.
type PeerStore interface {
	// Load returns the most recently saved data, or nil if nothing has been saved.
	Load() ([]byte, error)
	// Save replaces the saved data. It is called in the background, and may block.
	Save(data []byte) error
}

// knownPeer is the name and gossip address of a node.
type knownPeer struct {
	Name   string `json:"name"`
	Gossip string `json:"gossip"`
}

// savedPeer is an element of the JSON list in the PeerStore. The first element holds only the header, and no
// address. A list that an early release has saved lacks it.
type savedPeer struct {
	knownPeer
	savedHeader
}

// savedHeader is what a pool saves besides addresses.
type savedHeader struct {
	Format int `json:"format,omitempty"`
	// Seedless lists the nodes without seeds, including those that have left the ring; see call.go.
	Seedless []firstNode `json:"seedless,omitempty"`
	// Awaited is the content of awaitedNodes, and Seeds is Config.Seeds at that time.
	Awaited []awaitedNode `json:"awaited,omitempty"`
	Seeds   []string      `json:"seeds,omitempty"`
	// Address is where the node was last a confirmed member; see moved.go.
	Address netip.AddrPort `json:"address,omitzero"`
}

// sameState reports whether two headers are equal in the fields that can change while a pool runs.
func (h *savedHeader) sameState(o *savedHeader) bool {
	return slices.Equal(h.Seedless, o.Seedless) && slices.Equal(h.Awaited, o.Awaited) && h.Address == o.Address
}

const knownFormat = 1

// SavedAddrs returns the gossip addresses that a pool has saved, sorted. It is for package server.
func SavedAddrs(from PeerStore) ([]string, error) {
	known, _, err := loadKnown(from)
	return slices.Sorted(maps.Values(known)), err
}

// loadKnown returns the saved gossip addresses by name, and the header.
func loadKnown(from PeerStore) (map[string]string, savedHeader, error) {
	data, err := from.Load()
	if err != nil {
		return nil, savedHeader{}, fmt.Errorf("load known peers: %w", err)
	}
	if data == nil {
		return nil, savedHeader{}, nil
	}
	var peers []savedPeer
	if err := json.Unmarshal(data, &peers); err != nil {
		return nil, savedHeader{}, fmt.Errorf("load known peers: %w", err)
	}
	var header savedHeader
	addrs := make(map[string]string, len(peers))
	for _, p := range peers {
		if err := feature.CheckFormat(p.Format, knownFormat); err != nil {
			return nil, savedHeader{}, fmt.Errorf("load known peers: %w", err)
		}
		if p.Format != 0 {
			header = p.savedHeader
		}
		if _, _, err := splitSeed(p.Gossip); err == nil {
			addrs[p.Name] = p.Gossip
		}
	}
	header.Seedless = slices.DeleteFunc(header.Seedless, firstNode.invalid)
	return addrs, header, nil
}

func saveKnown(to PeerStore, peers []knownPeer, header savedHeader) error {
	header.Format = knownFormat
	saved := []savedPeer{{savedHeader: header}}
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

// recall loads what an earlier pool has saved, and returns its header.
func (p *Pool) recall() savedHeader {
	if p.cfg.Known == nil {
		return savedHeader{}
	}
	loaded, header, err := loadKnown(p.cfg.Known)
	if err != nil { // This is not fatal, because the node can still join through its seeds.
		p.log.Warn("cannot load the saved peer addresses", "error", err)
	}
	delete(loaded, p.cfg.Name)
	if len(loaded) > 0 { // A copied store is harmless if its node has no peers.
		p.noteMove(header.Address)
	}
	p.table.recall(loaded)
	p.first.learn(header.Seedless)
	for _, n := range header.Awaited {
		if n.Name != p.cfg.Name && p.seeksSameCluster(header.Seeds) {
			p.awaited.add(n)
		}
	}
	p.publish()
	return header
}

// seeksSameCluster reports whether the node still has one of the seeds of its previous run, or is still
// seedless. If an operator has replaced all seeds, the node need not wait for the nodes that it found through
// the old ones.
func (p *Pool) seeksSameCluster(formerSeeds []string) bool {
	if len(p.cfg.Seeds) == 0 {
		return len(formerSeeds) == 0 && p.cfg.Facts.Seedless
	}
	return slices.ContainsFunc(p.cfg.Seeds, func(seed string) bool { return slices.Contains(formerSeeds, seed) })
}

// remember saves the known peers and the header whenever they have changed, until ctx is canceled. stored is
// the result of recall.
func (p *Pool) remember(ctx context.Context, stored savedHeader) {
	if p.cfg.Known == nil {
		return
	}
	var storedPeers []knownPeer
	saving := task.New(ctx, p.log, task.Spec{Name: "saving the peer addresses", Warning: "cannot save the peer addresses", Impact: task.Warns})
	for range sleep.Ticks(ctx, p.cfg.Timing.Probe) {
		peers := p.table.known()
		header := savedHeader{Seedless: p.first.seedless(), Awaited: p.awaited.all(), Seeds: p.cfg.Seeds, Address: stored.Address}
		if p.self.Load().facts.Member {
			header.Address = p.addressToSave()
		}
		if header.sameState(&stored) && slices.Equal(peers, storedPeers) && p.awaited.isSaved() {
			saving.Report(nil)
			continue
		}
		err := saveKnown(p.cfg.Known, peers, header)
		saving.Report(err)
		if err == nil {
			storedPeers = peers
			stored = header
			p.awaited.noteSaved(header.Awaited)
		}
	}
}
