package listing

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/node/internal/quorums"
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
	self := read.IndexOf(ls.Self.ID)
	isImpaired := func(m *ring.Member) bool { return !ls.Self.Up(m) || ls.Self.Slow(m) }
	prefers := func(a, b *ring.Member) bool { return ls.Self.Zone.Prefers(a, b, ls.Self.Distances.Nearer, false) }
	return newScanPlan(ls.quorums.Of(read), request, rankMembers(read, self, isImpaired, prefers), self)
}

// rankMembers returns the members of a ring from the best to the worst: self, those that a read would prefer, and last
// the impaired ones. Different nodes order equal members differently.
func rankMembers(r *ring.Ring, self int, isImpaired func(*ring.Member) bool, prefers func(a, b *ring.Member) bool) []int {
	members := r.Members()
	var own, healthy, impaired []int
	for i := len(members); i > 0; i-- {
		switch at := (self + i) % len(members); {
		case at == self:
			own = append(own, at)
		case isImpaired(&members[at]):
			impaired = append(impaired, at)
		default:
			place := len(healthy)
			for place > 0 && prefers(&members[at], &members[healthy[place-1]]) {
				place--
			}
			healthy = slices.Insert(healthy, place, at)
		}
	}
	return slices.Concat(own, healthy, impaired)
}

// newScanPlan returns a plan that always asks self, which is -1 if this node is no member.
func newScanPlan(q *quorums.Table, request scanRequest, ranking []int, self int) *scanPlan {
	p := &scanPlan{quorums: q, request: request, ranks: make([]int, len(ranking))}
	for rank, member := range ranking {
		p.ranks[member] = rank
	}
	// A request has only one hint, in Prefix.
	p.valuesOnce = request.Values && len(request.Prefix) == 0
	p.assignRoles(ranking, self)
	p.divideBytes()
	return p
}

// assignRoles spares as many members as the majorities allow, starting with the worst.
func (p *scanPlan) assignRoles(ranking []int, self int) {
	first := p.request.Partition
	end := p.request.Until
	absent := p.quorums.HoldingNone(first, end)
	p.roles = make([]role, len(absent))
	for _, member := range slices.Backward(ranking) {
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
