package topology

import (
	"encoding/json"
	"testing"
)

// A member whose reads have moved to a new ring refuses reads under the old one. The refused node learns why from that
// member, and need not wait for all others to report their progress.
func TestRefusedReaderLearnsTheReadRingInOneExchange(t *testing.T) {
	t.Parallel()
	old, next := record(1, "c", "n1", "n2"), record(2, "c", "n1", "n2", "n3")
	refuser, reader := knows(1, old, next), knows(2, old, next)
	for _, m := range next.Members {
		refuser.Progress[m.Storage] = Progress{Ack: 2, Sync: 2, Done: 1}
	}
	reader.raise(refuser.Progress[2])
	refuser.advance()
	saved, _ := json.Marshal(refuser)
	k, err := newLoaded(t, 1, saved)
	if err != nil {
		t.Fatal(err)
	}
	in := Knowledge{Storage: 2, Records: reader.Records, Progress: reader.Progress}.named()
	out, err := k.answerExchange(t.Context(), in)
	if err == nil {
		err = reader.merge(&out)
	}
	reader.advance()
	if err != nil || reader.Read != 2 {
		t.Errorf("after the exchange, Read = %d with error %v; want 2, nil", reader.Read, err)
	}
}
