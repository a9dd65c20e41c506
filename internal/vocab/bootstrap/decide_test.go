package bootstrap

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

// input is the arguments of Decide.
type input struct {
	Self
	Evidence
}

type edit func(*input)

// ready returns n2, which is one of three seeds and may create a cluster now, with the edits applied.
func ready(edits ...edit) *input {
	in := &input{Self: Self{Name: "n2", MayCreate: true, Replicas: 3, Listen: 5 * time.Second, CandidateFor: 5 * time.Second}}
	seeds(Confirming, Confirming)(in)
	for _, edit := range edits {
		edit(in)
	}
	return in
}

// seeds sets the other seeds, whose addresses are s1, s2 and so on.
func seeds(supports ...Support) edit {
	return func(in *input) {
		in.Seeds = nil
		in.SeedAddrs = len(supports) + 1
		in.EmptyNodes = 1
		for i, support := range supports {
			in.Seeds = append(in.Seeds, Seed{Addr: fmt.Sprint("s", i+1), Support: support})
			if support != Silent {
				in.EmptyNodes++
			}
		}
	}
}

func noSeeds(in *input) {
	seeds()(in)
	in.SeedAddrs = 0
}

func seedless(in *input) {
	noSeeds(in)
	in.Seedless = true
}

func claim(cluster string, standing Standing) edit {
	return func(in *input) {
		in.Claims = append(in.Claims, Claim{Addr: "s2", Cluster: cluster, Standing: standing})
	}
}

func missing(m Missing) edit     { return func(in *input) { in.Missing = append(in.Missing, m) } }
func candidate(name string) edit { return func(in *input) { in.Candidates = []string{name} } }
func expect(nodes int) edit      { return func(in *input) { in.Expect = nodes } }
func called(in *input)           { in.Call = Call{Name: "n4", Addr: "s4", Cluster: "red"} }
func callPending(in *input)      { in.CallPending = true }
func contacted(in *input)        { in.Foreign = []string{"red"} }
func onlyJoins(in *input)        { in.MayCreate = false }
func durable(in *input)          { in.Durable = true }
func quarantined(in *input)      { in.Quarantined = true }
func recovering(in *input)       { in.Recovering = true }
func justStarted(in *input)      { in.CandidateFor = 0 }
func otherIsBack(in *input)      { in.EmptyNodes++ }
func byName(in *input)           { in.Contacts = []netdiag.Seed{{Given: "db", Listed: true}} }
func stable(in *input)           { in.SeedsStableFor = time.Minute }
func incompatible(in *input)     { in.Incompatible = Explanation{"s1 is too old", "Upgrade it"} }

func TestDecide(t *testing.T) {
	t.Parallel()
	create := Decision{Action: Create, Candidate: true}
	joinSeed := Decision{Action: Join, Reason: SeedHasRing, Cluster: "red", Through: "s2"}
	joinCaller := Decision{Action: Join, Reason: Called, Cluster: "red", Through: "s4"}
	wait := func(reason Reason) Decision { return Decision{Action: Wait, Reason: reason} }
	waitAsCandidate := func(reason Reason) Decision { return Decision{Action: Wait, Reason: reason, Candidate: true} }
	diskGone := missing(Missing{Name: "n4", Durable: true, Overdue: true})
	memoryGone := missing(Missing{Name: "n4", Overdue: true})

	for _, test := range []struct {
		name string
		in   *input
		want Decision
		says string
	}{
		{"all seeds confirm", ready(), create, ""},
		{"a majority confirms", ready(seeds(Confirming, Silent)), create, ""},
		{"no seeds", ready(seedless, contacted), create, ""},

		{"a seed is a member", ready(claim("red", Member), diskGone), joinSeed, ""},
		{"a seed is stranded", ready(claim("red", Stranded)), joinSeed, ""},
		{"a member outranks a stranded seed", ready(claim("blue", Stranded), claim("red", Member)), joinSeed, ""},
		{"a seed outranks a call", ready(claim("red", Member), called), joinSeed, ""},
		{"two clusters", ready(claim("red", Member), claim("blue", Member)), wait(TwoClusters), "s2 to red, and s2 to blue"},

		{"called without seeds", ready(seedless, called), joinCaller, ""},
		{"called while the seeds are empty", ready(called), joinCaller, ""},
		{"called by a seed's cluster", ready(seeds(Silent, Silent), claim("red", Unconfirmed), called), joinCaller, ""},
		{"called by a missing node", ready(seeds(Empty, Empty), diskGone, called), joinCaller, ""},
		{"called while the seeds are silent", ready(seeds(Silent, Silent), called), wait(TooFewSeeds), "missing: s1, s2"},
		{"called while a seed names another cluster", ready(claim("blue", Joining), called), wait(SeedNamesCluster), "joining cluster blue"},
		{"a temporary cluster ignores calls", ready(noSeeds, called), create, ""},
		{"a call may come", ready(seedless, callPending), wait(CallPending), "may be this node"},

		{"an unconfirmed survivor", ready(seeds(Confirming, Silent), claim("red", Unconfirmed)), wait(SeedNamesCluster), "s2 has data of cluster red"},
		{"an incompatible seed", ready(incompatible), wait(IncompatibleSeed), "s1 is too old. Upgrade it"},
		{"quarantined", ready(quarantined), wait(Quarantined), "thunderdb recover"},
		{"a disk node is gone", ready(diskGone, durable, candidate("n1")), wait(NodeMissing), "waiting nodes with empty stores"},
		{"a joining node misses a member", ready(onlyJoins, diskGone), wait(NodeMissing), "set --join to a member"},
		{"a memory node is silent", ready(missing(Missing{Name: "n4"})), wait(NodeMissing), "missing: n4"},
		{"a memory node is gone", ready(memoryGone), create, ""},
		{"cut off without seeds", ready(seedless, memoryGone), wait(NodeMissing), "missing: n4"},
		{"a majority is back without seeds", ready(seedless, memoryGone, otherIsBack), create, ""},
		{"recovery", ready(recovering, onlyJoins, diskGone, expect(3), seeds(Empty, Silent)), create, ""},
		{"recovery in a minority", ready(recovering, seeds(Silent, Silent)), wait(TooFewSeeds), "missing: s1, s2"},

		{"only --join", ready(onlyJoins), wait(OnlyJoins), "none is a member"},
		{"only --join, beside a candidate", ready(onlyJoins, candidate("n3")), wait(OtherCandidate), "n3 is about to"},
		{"its own only seed", ready(seeds(), contacted), wait(AddressExpected), "lists only this node"},
		{"no way to the expected nodes", ready(seedless, expect(3), contacted), wait(AddressExpected), "has no --join"},
		{"too few nodes", ready(expect(4)), wait(TooFewNodes), "waits for 4 nodes, and has found 3"},
		{"half of the seeds", ready(seeds(Silent)), wait(TooFewSeeds), "missing: s1"},
		{"seeds without an offer", ready(seeds(Empty, Empty)), wait(TooFewSeeds), "what they wait for"},
		{"a short DNS list", ready(seeds(Confirming), byName), wait(ShortDNSList), "2 addresses, so this node waits another 1m5s"},
		{"a stable short DNS list", ready(seeds(Confirming), byName, stable), create, ""},
		{"an expected short DNS list", ready(seeds(Confirming), byName, expect(2)), create, ""},

		{"a new candidate", ready(justStarted), waitAsCandidate(Listening), ""},
		{"a candidate with a lower name", ready(candidate("n1")), waitAsCandidate(OtherCandidate), "n1 is about to"},
		{"a candidate with a higher name", ready(candidate("n3")), create, ""},
		{"no seed confirms", ready(seeds(Offering, Offering)), waitAsCandidate(NotConfirmed), "missing: s1, s2"},
	} {
		got := Decide(test.in.Self, &test.in.Evidence)
		if got != test.want {
			t.Errorf("%s: %+v, want %+v", test.name, got, test.want)
		}
		if ofPool := Decide(Self{}, &test.in.Evidence); (ofPool.Action == Join) != (got.Action == Join) {
			t.Errorf("%s: %+v, but %+v without the settings", test.name, got, ofPool)
		}
		x := Explain(got.Reason, test.in.Self, &test.in.Evidence)
		if (x.Do == "") != (test.says == "") || !strings.Contains(x.Why+". "+x.Do, test.says) {
			t.Errorf("%s: the explanation is %+v, want %q", test.name, x, test.says)
		}
	}
}

// One missed probe makes a node missing, and that happens to healthy nodes on a busy machine.
func TestEmptyStoresAreAdvisedOnlyOnceAllMissingNodesAreOverdue(t *testing.T) {
	t.Parallel()
	diskSilent := missing(Missing{Name: "n1", Durable: true})
	diskGone := missing(Missing{Name: "n4", Durable: true, Overdue: true})
	for name, test := range map[string]struct {
		in   *input
		want bool
	}{
		"a disk node is silent":          {ready(durable, diskSilent), false},
		"a memory node is silent":        {ready(missing(Missing{Name: "n1"})), false},
		"one is silent, and one is gone": {ready(durable, diskSilent, diskGone), false},
		"a disk node is gone":            {ready(durable, diskGone), true},
		"a joining node misses a member": {ready(durable, onlyJoins, diskGone), false},
	} {
		advice := Explain(NodeMissing, test.in.Self, &test.in.Evidence).Do
		if got := strings.Contains(advice, "empty"); got != test.want {
			t.Errorf("%s: the advice is %q; want empty stores in it: %t", name, advice, test.want)
		}
	}
}

func TestNodeMakesNoOfferWhileItSeesASignOfACluster(t *testing.T) {
	t.Parallel()
	for in, want := range map[*input]bool{
		ready():                                true,
		ready(claim("red", Joining)):           false,
		ready(missing(Missing{})):              false,
		ready(missing(Missing{Overdue: true})): true,
	} {
		if got := MayOffer(&in.Evidence); got != want {
			t.Errorf("%+v: %t, want %t", in.Signs, got, want)
		}
	}
}
