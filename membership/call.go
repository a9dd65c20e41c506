package membership

import (
	"context"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

// A node that has no seeds and has lost its store cannot find its cluster. The members therefore send it calls,
// which are messages that invite a node to rejoin:
//
//  1. Every Timing.Join, members call the nodes that are down, and the "first nodes", which are the nodes
//     without seeds and the members' own seeds. A call contains the receiver's name and gossip address.
//  2. First nodes are called even while they seem up, because a restart can be faster than the
//     failure detector. They are also called after they have left the ring, because a node with the
//     memory store leaves whenever it stops. Members tell later members about them.
//  3. A node may return at a new address. So members also call whatever their seeds resolve to now, and
//     tell each other the DNS names of the nodes without seeds.
//  4. A node without a cluster ignores a call unless the name and the gossip key are its own. Package
//     bootstrap decides whether it joins the caller's cluster, which a node without seeds does at once.
//  5. If a node without seeds has bootstrapped a new cluster in the meantime, both sides report that the
//     cluster is split.
//
// This file is the caller's side, and called.go the receiver's.

const (
	// callersPerRound is about how many members of a large cluster call in each round.
	callersPerRound = 8
	// callRounds is the timeout of a call's connection, in rounds. Calls overlap, so that a call to a rebooting
	// host does not delay the next one.
	callRounds = 4
)

// keepCalling periodically invites absent and seedless nodes to rejoin (rules 1 to 3), until ctx is canceled.
func (p *Pool) keepCalling(ctx context.Context) {
	var calling sync.WaitGroup
	defer calling.Wait()
	var lastSlowRound time.Time
	for range sleep.Ticks(ctx, p.cfg.Timing.Join) {
		if !isAdmitted(p.self.Load().facts.Cluster) {
			continue
		}
		others := p.othersUp()
		if time.Since(lastSlowRound) >= p.cfg.Timing.Rejoin {
			lastSlowRound = time.Now()
			calling.Go(func() { p.brief(others) })
			for _, split := range p.View().Network().Splits {
				calling.Go(func() { p.recheckSplit(split) })
			}
		}
		if rand.IntN(len(others)+1) >= callersPerRound {
			continue
		}
		p.callSeeds(ctx, others, &calling)
		for _, callee := range p.callees() {
			message := callMessage{From: p.identity(), To: callee}
			if p.table.answersPackets(callee) {
				_, _ = p.net.WriteTo(message.encode(nackMsg), callee.Gossip) // The next round repeats it.
				continue
			}
			calling.Go(func() { p.call(message) })
		}
	}
}

// identity returns this node's name and gossip address.
func (p *Pool) identity() knownPeer { return knownPeer{Name: p.cfg.Name, Gossip: p.Addr()} }

// othersUp returns the other nodes that are not down.
func (p *Pool) othersUp() []knownPeer {
	var others []knownPeer
	for _, n := range p.View().Nodes() {
		if n.Name != p.cfg.Name && n.Status != Down {
			others = append(others, n.identity())
		}
	}
	return others
}

// callees returns the nodes to call at their last addresses: the first nodes, and a sample of the missing ones.
func (p *Pool) callees() []knownPeer {
	var callees []knownPeer
	for _, n := range p.first.all() {
		if _, isSeed := seedAt(p.table.resolvedSeeds(), n.Gossip); isSeed || n.seedless {
			callees = append(callees, n.knownPeer)
		}
	}
	for _, n := range sample(p.table.missing(), maxDials) {
		if !slices.Contains(callees, n) {
			callees = append(callees, n)
		}
	}
	return slices.DeleteFunc(callees, func(n knownPeer) bool { return n.Gossip == p.Addr() })
}

// call sends a call over TCP. If the receiver replies that it is in another cluster, it records the split.
func (p *Pool) call(message callMessage) {
	theirs, reply := p.net.exchange(message.To.Gossip, message, callRounds*p.cfg.Timing.Join)
	if reply.Split {
		p.recordSplit(netdiag.Split{FirstNode: message.To.Name, Node: message.To.Name, Addr: message.To.Gossip, Cluster: theirs.cluster})
	}
}

// brief sends a random running node the information about seedless nodes that gossip does not carry: which of
// them are absent, and their DNS names.
func (p *Pool) brief(up []knownPeer) {
	if len(up) == 0 {
		return
	}
	member := up[rand.IntN(len(up))]
	news := slices.DeleteFunc(p.first.seedless(), func(n firstNode) bool {
		isUpWithoutDNSName := n.DNSName == "" && slices.Contains(up, n.knownPeer)
		return n.knownPeer == member || isUpWithoutDNSName
	})
	if len(news) > 0 {
		p.net.exchange(member.Gossip, callMessage{From: p.identity(), To: member, Absent: news}, p.cfg.Timing.Stream)
	}
}

// connect opens a TCP connection. It does not record the outcome in t.contacts, because network diagnostics use
// only the regular gossip dials.
func (t *transport) connect(addr string, timeout time.Duration) (net.Conn, error) {
	if t.loses(addr, false) {
		return nil, errLost
	}
	return t.dial(addr, timeout)
}

// exchange sends a call on a new connection, and returns the reply's header and message. Both are zero if no
// reply arrives.
func (t *transport) exchange(addr string, message callMessage, timeout time.Duration) (stamp, callMessage) {
	conn, err := t.connect(addr, timeout)
	if err != nil {
		return stamp{}, callMessage{}
	}
	s := &stream{Conn: conn, t: t, addr: addr, name: message.To.Name}
	s.stop = context.AfterFunc(t.ctx, func() { _ = conn.Close() })
	defer s.Close()
	_ = s.SetDeadline(time.Now().Add(timeout)) // It fails only on a closed connection.
	theirs, body, err := s.roundTrip(message.encode(pingMsg))
	if err != nil {
		return stamp{}, callMessage{}
	}
	reply, _ := decodeCall(body)
	return theirs, reply
}

// roundTrip writes a message and returns the decrypted reply, from whichever cluster it comes.
func (s *stream) roundTrip(message []byte) (stamp, []byte, error) {
	if _, err := s.Write(message); err != nil {
		return stamp{}, nil, err
	}
	theirs, err := readStamp(s.Conn)
	if err != nil {
		return stamp{}, nil, err
	}
	key := s.t.keys.find(theirs.key)
	if key == nil {
		return stamp{}, nil, ErrKey
	}
	sealed, err := s.body()
	if err != nil {
		return stamp{}, nil, err
	}
	body, err := key.open(sealed, &theirs)
	return theirs, body, err
}

// answerCall replies to a call. It returns io.EOF, at which memberlist closes a stream without logging.
func (s *stream) answerCall(theirs *stamp, message callMessage) error {
	reply := s.t.gate.called(theirs.cluster, message)
	_, _ = s.Write(reply.encode(ackMsg)) // The caller repeats its call.
	return io.EOF
}
