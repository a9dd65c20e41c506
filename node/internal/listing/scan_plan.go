package listing

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/node/internal/quorums"
	"github.com/thunderdb/thunderdb/node/internal/ranking"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
)

// A round asks the fewest members that form a majority of each of its partitions, and holds the other replicas in
// reserve. Of the members that it asks for a partition, only the best sends the values. If that one fails or
// is behind, the values are fetched afterward (scan_values.go).

// role is the part that a member has in a round.
type role uint8

const (
	uninvolved role = iota // It holds none of the partitions.
	inReserve
	asked
)

// scanPlan says what a round asks of each member of the ring that is read. Members are indexes into that ring.
type scanPlan struct {
	quorums *quorums.Table
	request scanRequest
	ranks   []int  // by member; the best has 0
	roles   []role // by member
	bytes   []int  // It has the limit of each member's page.
	// valuesOnce says that a member omits the values that a better one sends.
	valuesOnce bool
}

// plan plans a round of this node.
func (ls *Lister) plan(read *ring.Ring, request scanRequest) *scanPlan {
	members := read.Members()
	self := read.IndexOf(ls.Self.ID)
	ranks := make([]ranking.Rank, len(members))
	for at := range members {
		purpose := ranking.ForQuorum
		if at == self {
			purpose = ranking.ForOwnCopy
		}
		ranks[at] = ls.Self.Ranker.Rank(&members[at], purpose)
	}
	prefers := func(a, b *ring.Member) bool { return ls.Self.Zone.Prefers(a, b, ls.Self.Distances.Nearer, false) }
	order := orderMembers(members, self, ranks, prefers)
	if self >= 0 && ranks[self] != ranking.Healthy {
		self = -1 // Its store is spared like any other member's.
	}
	return newScanPlan(ls.quorums.Of(read), request, order, self)
}

// orderMembers returns the indexes of members from the best rank to the worst. self is the first of its rank, and the
// others follow as a read would prefer them. Different nodes order equal members differently.
func orderMembers(members []ring.Member, self int, ranks []ranking.Rank, prefers func(a, b *ring.Member) bool) []int {
	precedes := func(a, b int) bool {
		if ranks[a] != ranks[b] {
			return ranks[a] < ranks[b]
		}
		return b != self && prefers(&members[a], &members[b])
	}
	order := make([]int, 0, len(members))
	for i := len(members); i > 0; i-- {
		at := (self + i) % len(members)
		place := len(order)
		for place > 0 && precedes(at, order[place-1]) {
			place--
		}
		order = slices.Insert(order, place, at)
	}
	return order
}

// newScanPlan returns a plan that asks the first members of order, and always self, unless that is -1.
func newScanPlan(q *quorums.Table, request scanRequest, order []int, self int) *scanPlan {
	p := &scanPlan{quorums: q, request: request, ranks: make([]int, len(order))}
	for rank, member := range order {
		p.ranks[member] = rank
	}
	// A request has only one hint, in Prefix.
	p.valuesOnce = request.Values && len(request.Prefix) == 0
	p.assignRoles(order, self)
	p.divideBytes()
	return p
}

// assignRoles spares as many members as the majorities allow, starting with the worst.
func (p *scanPlan) assignRoles(order []int, self int) {
	first := p.request.Partition
	end := p.request.Until
	absent := p.quorums.HoldingNone(first, end)
	p.roles = make([]role, len(absent))
	for _, member := range slices.Backward(order) {
		switch {
		case member == self:
			p.roles[member] = asked
		case !absent[member]:
			absent[member] = true
			p.roles[member] = inReserve
			if !p.quorums.Reached(first, end, absent) {
				absent[member] = false
				p.roles[member] = asked
			}
		}
	}
}

// divideBytes gives each member an equal part of scanBytes. A span is meant to fill the page, so a member that sends
// the values of some of its partitions may use twice their part of that.
func (p *scanPlan) divideBytes() {
	involved := 0
	for _, role := range p.roles {
		if role != uninvolved {
			involved++
		}
	}
	request := &p.request
	equalPart := min(request.Bytes, max(scanLeast, scanBytes/max(1, involved)))
	sends := make([]int, len(p.roles))
	if p.valuesOnce && request.hasSpan {
		for partition := request.Partition; partition < request.Until; partition++ {
			sends[p.senderOf(partition)]++
		}
	}
	p.bytes = make([]int, len(p.roles))
	for member, role := range p.roles {
		if role != uninvolved {
			ofSpan := 2 * request.Bytes * sends[member] / max(1, request.Until-request.Partition)
			p.bytes[member] = max(equalPart, min(ofSpan, request.Bytes))
		}
	}
}

// memory returns how many bytes the round must reserve for the members' pages.
func (p *scanPlan) memory() int64 {
	total := 0
	for _, bytes := range p.bytes {
		total += bytes
	}
	return int64(min(total, 2*scanBytes))
}

// sendsBefore reports whether a, rather than b, sends the values of a partition that both hold.
func (p *scanPlan) sendsBefore(a, b int) bool {
	if p.roles[a] != p.roles[b] {
		return p.roles[a] == asked
	}
	return p.ranks[a] < p.ranks[b]
}

// senderOf returns the member that sends the values of a partition.
func (p *scanPlan) senderOf(partition int) int {
	replicas := p.quorums.Ring.Replicas(partition)
	sender := replicas[0]
	for _, member := range replicas[1:] {
		if p.sendsBefore(member, sender) {
			sender = member
		}
	}
	return sender
}

// requestFor returns the request to a member.
func (p *scanPlan) requestFor(member int) peer.ScanRequest {
	request := p.request.ScanRequest
	request.Bytes = p.bytes[member]
	if !p.valuesOnce {
		return request
	}
	hint := derived.ValuesHint{ListedBytes: slices.Max(p.bytes)}
	for other, role := range p.roles {
		if role == asked && p.sendsBefore(other, member) {
			hint.Senders.Add(other)
		}
	}
	request.Prefix = hint.Encode()
	return request
}
