package resp

import (
	"strconv"
	"strings"
	"testing"
)

func TestAppendDouble(t *testing.T) {
	t.Parallel()
	for want := range strings.FieldsSeq("0 -0 3 -2.5 0.1 0.30000000000000004 0.000001 1e-7 1700000000.123456 100000000000000000 1e+20 1.5e+300 inf -inf nan") {
		f, _ := strconv.ParseFloat(want, 64)
		if got := AppendDouble(nil, f); string(got) != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
