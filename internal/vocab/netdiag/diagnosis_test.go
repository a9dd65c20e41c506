package netdiag

import (
	"strings"
	"testing"
)

func TestDiagnose(t *testing.T) {
	t.Parallel()
	peer := func(from string, outcome Outcome) Fault {
		return Fault{Kind: PeerAddress, From: from, To: "c", Addr: "10.0.0.3:7947", Outcome: outcome}
	}
	for name, c := range map[string]struct {
		faults []Fault
		want   []string // the node, a colon, and a part of the text, for each diagnosis
	}{
		"none": {},
		"one target": {
			[]Fault{peer("b", Refused), peer("a", Refused)},
			[]string{"c:a and b cannot connect to it: its peer address 10.0.0.3:7947 refuses connections. Allow TCP"},
		},
		"symptoms of a wrong address are omitted": {
			[]Fault{{Kind: NoUDP, From: "a", To: "c"}, {Kind: OneWay, From: "b", To: "c"}, peer("a", Unreachable)},
			[]string{"c:--advertise or --peer-advertise"},
		},
		"one direction is cut": {
			[]Fault{
				{Kind: PeerAddress, From: "c", To: "a", Outcome: Unreachable},
				{Kind: PeerAddress, From: "a", To: "c", Outcome: Unreachable, Reverse: true},
			},
			[]string{"c:works in one direction only"},
		},
		"a listener on loopback": {
			[]Fault{{Kind: PeerAddress, From: "a", To: "c", Addr: "10.0.0.3:7947", Outcome: Refused, Loopback: true}},
			[]string{"c:The --peer listener of c is on loopback"},
		},
		"an overloaded node of a cluster on loopback": {
			[]Fault{{Kind: PeerAddress, From: "a", To: "c", Addr: "127.0.0.1:7947", Outcome: Silent, Loopback: true}},
			[]string{"c:Check that c is not overloaded"},
		},
		"both ends report the same loss": {
			[]Fault{{Kind: LargePackets, From: "a", To: "c"}, {Kind: LargePackets, From: "a", To: "c"}, {Kind: LargePackets, From: "b", To: "c"}},
			[]string{"c:large packets from a and b to c are lost"},
		},
		"one source": {
			[]Fault{{Kind: NoUDP, From: "c", To: "a"}, {Kind: NoUDP, From: "c", To: "b"}},
			[]string{"c:UDP packets from c do not arrive at a and b"},
		},
		"the serious fault comes first": {
			[]Fault{{Kind: NoUDP, From: "b", To: "a"}, {Kind: LargePackets, From: "b", To: "c"}},
			[]string{"c:large packets", "a:UDP packets"},
		},
		"a kind of a later release": {faults: []Fault{{Kind: "later", From: "a", To: "b"}}},
	} {
		got := Diagnose(c.faults)
		if len(got) != len(c.want) {
			t.Errorf("%s: %+v, want %q", name, got, c.want)
			continue
		}
		for i, d := range got {
			node, part, _ := strings.Cut(c.want[i], ":")
			if d.Node != node || !strings.Contains(d.What+". "+d.Do, part) {
				t.Errorf("%s: %+v, want %q", name, d, c.want[i])
			}
		}
	}
}
