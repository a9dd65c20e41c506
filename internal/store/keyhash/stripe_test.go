package keyhash

import (
	"fmt"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func TestClassesOfPartitionsShareNoStripe(t *testing.T) {
	t.Parallel()
	used := map[uint16]bool{}
	for i := range 20 * Stripes {
		key := fmt.Append(nil, i)
		stripe := Stripe(key)
		used[stripe] = true
		if class := kv.Partition(key, kv.DefaultPartitions) % Classes; int(stripe%Classes) != class {
			t.Fatalf("%q of class %d has stripe %d", key, class, stripe)
		}
	}
	if len(used) != Stripes {
		t.Errorf("keys have %d stripes, want %d", len(used), Stripes)
	}
}
