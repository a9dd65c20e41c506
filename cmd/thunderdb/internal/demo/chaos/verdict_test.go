package chaos

import (
	"encoding/json"
	"testing"
)

// Scripts read a verdict by these names.
func TestVerdictAsJSON(t *testing.T) {
	t.Parallel()
	const want = `{"seed":0,"seconds":0,"hurts":0,"acknowledged":0,"lost":1,"refused":0,"longest_wait":0,` +
		`"faults":[{"key":"k","what":"gone","at":"0001-01-01T00:00:00Z"}]}`
	if got, err := json.Marshal(Verdict{Lost: 1, Faults: []Fault{{Key: "k", What: "gone"}}}); string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}
}
