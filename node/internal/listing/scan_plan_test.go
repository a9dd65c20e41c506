package listing

import (
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/quorums"
	"github.com/thunderdb/thunderdb/node/internal/ranking"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

func ringOf(t *testing.T, members int) *ring.Ring {
	t.Helper()
	var storages []uint64
	for i := range members {
		storages = append(storages, uint64(i+1))
	}
	return ringtest.New(t, 1, storages...)
}

// valuesOf requests a full page of values from the first partitions.
func valuesOf(r *ring.Ring, partitions int) scanRequest {
	request := peer.ScanRequest{Until: partitions, Values: true, Bytes: maxBytes, Ranges: kv.Ranges{{}}}
	return scanRequest{ScanRequest: request, hasSpan: partitions < r.Partitions()}
}

// planAmongEquals plans a round in which only the member impaired, which may be -1, differs from the others.
func planAmongEquals(r *ring.Ring, request scanRequest, self, impaired int) *scanPlan {
	ranks := make([]ranking.Rank, len(r.Members()))
	if impaired >= 0 {
		ranks[impaired] = ranking.Unfit
	}
	order := orderMembers(r.Members(), self, ranks, func(_, _ *ring.Member) bool { return false })
	return newScanPlan(quorums.New(r), request, order, self)
}

func planOfAll(r *ring.Ring, self int) *scanPlan {
	return planAmongEquals(r, valuesOf(r, r.Partitions()), self, -1)
}

func TestPlanAsksOnlyAMajorityOfEachPartition(t *testing.T) {
	t.Parallel()
	for members, spares := range map[int]int{1: 0, 2: 0, 3: 1, 4: 1, 7: 1} {
		r := ringOf(t, members)
		everSpared := map[int]bool{}
		for self := range members {
			roles := planOfAll(r, self).roles
			spared := 0
			for member, role := range roles {
				if role != asked {
					spared++
					everSpared[member] = true
				}
			}
			if roles[self] != asked || spared < spares {
				t.Errorf("member %d of %d assigns the roles %v", self, members, roles)
			}
			for p := range r.Partitions() {
				voters := slices.DeleteFunc(slices.Clone(r.Replicas(p)), func(member int) bool { return roles[member] != asked })
				if len(voters) < quorum.Majority(len(r.Replicas(p))) {
					t.Fatalf("of the replicas %v of partition %d, only %v are asked", r.Replicas(p), p, voters)
				}
			}
		}
		if members == 3 && len(everSpared) != 3 {
			t.Errorf("of three, only %v are ever spared", everSpared)
		}
	}
}

func TestPlanSparesAnImpairedMember(t *testing.T) {
	t.Parallel()
	r := ringOf(t, 3)
	for self := range r.Members() {
		for impaired := range r.Members() {
			roles := planAmongEquals(r, valuesOf(r, r.Partitions()), self, impaired).roles
			if (roles[impaired] == inReserve) != (impaired != self) {
				t.Errorf("member %d assigns the roles %v while member %d is impaired", self, roles, impaired)
			}
		}
	}
}

func TestPlanGetsEachValueOnceFromTheReplicasOfItsSpan(t *testing.T) {
	t.Parallel()
	r := ringOf(t, 12)
	for _, span := range []int{1, 3, 8, r.Partitions()} {
		for self := range r.Members() {
			plan := planAmongEquals(r, valuesOf(r, span), self, -1)
			isReplica := map[int]bool{self: true}
			for p := range span {
				var senders []int
				for _, member := range r.Replicas(p) {
					isReplica[member] = true
					hint, _ := derived.ParseValuesHint(plan.requestFor(member).Prefix)
					if !slices.ContainsFunc(r.Replicas(p), hint.Senders.Has) {
						senders = append(senders, member)
					}
				}
				if !slices.Equal(senders, []int{plan.senderOf(p)}) || slices.Contains(r.Replicas(p), self) && senders[0] != self {
					t.Fatalf("member %d gets the values of the replicas %v from %v", self, r.Replicas(p), senders)
				}
			}
			total := 0
			for member, role := range plan.roles {
				total += plan.requestFor(member).Bytes
				if isReplica[member] != (role != uninvolved) {
					t.Errorf("member %d gives member %d the role %d in a span of %d", self, member, role, span)
				}
			}
			if int64(total) != plan.memory() {
				t.Errorf("a span of %d asks for %d bytes, and reserves %d", span, total, plan.memory())
			}
		}
	}
}
