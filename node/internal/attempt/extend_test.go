package attempt

import (
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func withTickets(ids ...uint64) (ops []kv.Op) {
	for _, id := range ids {
		ops = append(ops, kv.Op{Verb: kv.Put, Tag: Ticket{ID: id, Floor: 1, Limit: 10}.Append(nil)})
	}
	return ops
}

func limitsOf(ops []kv.Op) (limits []uint64) {
	for i := range ops {
		ticket, _ := TicketOf(&ops[i])
		limits = append(limits, ticket.Limit)
	}
	return limits
}

func TestCoordinatorNeverGetsAHigherLimitThanTheSenderKeeps(t *testing.T) {
	t.Parallel()
	var outstanding Outstanding
	sender, coordinator := withTickets(1, 2), withTickets(1, 2, 3)
	forwarded := slices.Clone(sender)
	extend := func(limit uint64, ids ...uint64) {
		granted := outstanding.Extend(ids, limit)
		granted.Apply(coordinator)
	}
	outstanding.Add(forwarded)
	extend(30, 1, 3)
	extend(20, 1, 2)
	outstanding.Remove(forwarded)
	extend(40, 1, 2)
	if got := limitsOf(coordinator); !slices.Equal(got, []uint64{30, 20, 10}) {
		t.Errorf("the coordinator's limits are %v", got)
	}
	if got := limitsOf(sender); !slices.Equal(got, []uint64{30, 30}) {
		t.Errorf("the sender's limits are %v", got)
	}
}
