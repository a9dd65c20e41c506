package migrate

import (
	"bufio"
	"encoding/gob"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
)

func TestOnlyARunningImportExplainsADifference(t *testing.T) {
	t.Parallel()
	for stalled, want := range map[bool]Comparison{false: {Changing: 1}, true: {Different: 1}} {
		file, err := newTempFile()
		if err != nil {
			t.Fatal(err)
		}
		defer file.close()
		out := bufio.NewWriter(file)
		b := bucket{file, out, gob.NewEncoder(out)}
		for pass := range passes {
			d := digest{Type: collection.String}
			d.add(collection.Element{Name: []byte(itoa(pass))}, 0)
			if err := b.encoder.Encode(observation{pass, 0, "k", d}); err != nil {
				t.Fatal(err)
			}
		}
		v := verifier{live: true, stalled: stalled, report: func(string) {}}
		var got Comparison
		if err := v.compare(b, 0, &got); err != nil || got != want {
			t.Errorf("stalled %t: got %+v, %v", stalled, got, err)
		}
	}
}
