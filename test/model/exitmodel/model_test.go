package exitmodel

import "testing"

var (
	three = Ring{0b111}
	four  = Ring{0b0111, 0b1110, 0b1101, 0b1011}
	five  = Ring{0b00111, 0b11001}
)

var clusters = map[string]struct {
	Config
	exits int
}{
	"three of four stop":            {Config{Old: four, Stopping: 0b1110, Lossy: 0b1111}, 1},
	"a member has crashed":          {Config{Old: four, Stopping: 0b0110, Crashed: 0b1000}, 0},
	"one of three leaves":           {Config{Old: three, Next: Ring{0b011}, Stopping: 0b110}, 1},
	"two get a common partition":    {Config{Old: five, Next: Ring{0b01011, 0b10101}, Stopping: 0b01010, Lossy: 0b11110}, 2},
	"an unseen change to 1 replica": {Config{Old: Ring{0b11111}, Next: Ring{1, 2, 4, 8, 16}, Stopping: 0b00110, Lossy: 0b11111}, 2},
	"two joining nodes stop":        {Config{Old: Ring{0b1}, Next: three, Stopping: 0b110}, 2},
	"a join's proposer is silent":   {Config{Old: Ring{0b1}, Next: Ring{0b11}, Stopping: 0b10, Lossy: 0b1}, 1},
	"a joining node has crashed":    {Config{Old: Ring{0b1}, Next: Ring{0b11}, Crashed: 0b10}, 0},
}

func TestExitsLoseNothing(t *testing.T) {
	t.Parallel()
	for name, cluster := range clusters {
		states, exits, err := cluster.Check()
		t.Logf("%s: %d states", name, states)
		if err != nil || exits != cluster.exits {
			t.Errorf("%s: up to %d nodes exit, want %d: %v", name, exits, cluster.exits, err)
		}
	}
}

func TestEachRuleIsNeeded(t *testing.T) {
	t.Parallel()
	for flaw, name := range map[Flaw]string{
		VoteWhileExiting: "three of four stop",
		CountSilent:      "a member has crashed",
		IgnoreProposal:   "one of three leaves",
		IgnoreNewerRing:  "one of three leaves",
		ProposeUnchecked: "two get a common partition",
		AckWhileExiting:  "an unseen change to 1 replica",
		AdmitUnchecked:   "two joining nodes stop",
		SkipWithdrawal:   "two joining nodes stop",
		IgnoreSilent:     "a join's proposer is silent",
	} {
		cluster := clusters[name]
		cluster.Flaw = flaw
		if _, _, err := cluster.Check(); err == nil {
			t.Errorf("%s: there is no counterexample if %s", name, flaw)
		}
	}
}
