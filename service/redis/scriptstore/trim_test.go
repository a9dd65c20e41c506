package scriptstore

import (
	"testing"

	"github.com/thunderdb/thunderdb/service/redis/script"
)

func TestScriptTagKeepsClassAndBoundsSize(t *testing.T) {
	t.Parallel()
	for _, class := range []Class{Loaded, Evaluated} {
		for size := 1; size <= script.MaxSource; size += 1 + size/100 {
			if tag := newScriptTag(class, size); tag.class() != class || tag.size() < size || tag.size() > max(smallScript, size*6/5) {
				t.Fatalf("%d bytes of class %c have a tag for %d bytes of class %c", size, class, tag.size(), tag.class())
			}
		}
	}
}
