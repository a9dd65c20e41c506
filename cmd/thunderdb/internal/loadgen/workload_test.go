package loadgen

import (
	"io"
	"math/rand"
	"strings"
	"testing"
)

// However it is read, a workload has each of its keys once, with a value of the
// size asked for.
func TestBenchRecords(t *testing.T) {
	t.Parallel()
	text, err := io.ReadAll(&benchRecords{keys: 9000, values: newValues(20)})
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
	if len(lines) != 9000 {
		t.Fatalf("%d lines", len(lines))
	}
	for i, line := range lines {
		key, value, _ := strings.Cut(line, " ")
		if key != benchKey(i) || len(value) != 20 {
			t.Fatalf("line %d is %q", i, line)
		}
	}
}

func TestPickersStayWithinTheKeys(t *testing.T) {
	t.Parallel()
	for _, zipf := range []float64{0, 1.1} {
		w := Workload{Keys: 100, Zipf: zipf}
		pick := w.picker(rand.New(rand.NewSource(1)))
		counts := make([]int, w.Keys) // out of range panics
		for range 100_000 {
			counts[pick()]++
		}
		if often := counts[0] > 5*counts[50]; often != (zipf > 0) {
			t.Errorf("zipf %g: key 0 came %d times, key 50 %d times", zipf, counts[0], counts[50])
		}
	}
}
