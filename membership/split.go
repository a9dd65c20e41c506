package membership

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

// A split occurs when a seedless node bootstraps a new cluster while its old one still exists. It is reported
// until the node on the other side has joined this cluster, or for Timing.Dead after the last call between
// them. An unreachable node may only be behind a network partition, so the report is then extended, for up to
// maxSplitSilence.

const maxSplitSilence = time.Hour

func (p *Pool) recordSplit(split netdiag.Split) {
	p.splits.add(split, time.Now())
	sleep.Wake(p.changed)
	if p.logged.Allow("split") {
		what, do := split.Describe()
		p.log.Error("the cluster is split", "reason", what, "advice", do)
	}
}

// recheckSplit extends the report of a split if the other node's host does not respond.
func (p *Pool) recheckSplit(split netdiag.Split) {
	conn, err := p.net.connect(split.Addr, p.cfg.Timing.Stream)
	if err == nil {
		_ = conn.Close() // Nothing was sent.
	} else if !oserr.ConnectionRefused(err) {
		p.splits.extend(split, time.Now())
	}
}

// splits holds the nodes that were met on the other side of a split. It is safe for concurrent use.
type splits struct {
	mu    sync.Mutex // guards known
	known map[netdiag.Split]splitTimes
}

type splitTimes struct {
	met     time.Time // when a call last showed the split
	renewed time.Time // the later of met and the last time that the other node was found unreachable
}

func (s *splits) add(split netdiag.Split, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.known == nil {
		s.known = make(map[netdiag.Split]splitTimes)
	}
	if _, ok := s.known[split]; ok || len(s.known) < maxForeign {
		s.known[split] = splitTimes{met: now, renewed: now}
	}
}

func (s *splits) extend(split netdiag.Split, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if times, ok := s.known[split]; ok && now.Sub(times.met) < maxSplitSilence {
		s.known[split] = splitTimes{met: times.met, renewed: now}
	}
}

// current returns the splits, sorted by address. It first drops those that were last renewed before since, and
// those whose other node is now an alive member in nodes.
func (s *splits) current(nodes []Node, since time.Time) []netdiag.Split {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.known, func(split netdiag.Split, times splitTimes) bool {
		rejoined := slices.ContainsFunc(nodes, func(n Node) bool { return n.Gossip == split.Addr && n.Status == Alive })
		return rejoined || times.renewed.Before(since)
	})
	return slices.SortedFunc(maps.Keys(s.known), func(a, b netdiag.Split) int {
		return strings.Compare(a.Addr+" "+a.Cluster, b.Addr+" "+b.Cluster)
	})
}
