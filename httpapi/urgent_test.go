package httpapi

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/limits/overload"
)

func TestUrgentRoutesSkipTheConnectionQueue(t *testing.T) {
	t.Parallel()
	for _, rt := range newFake(t).serve(t, Config{}).routes {
		for method := range rt.methods {
			isProbe := overload.IsProbe([]byte(method + " " + rt.path + " HTTP/1.1\r\n"))
			if rt.urgent && !isProbe || rt.hasKey && isProbe {
				t.Errorf("%s %s skips the queue: %t", method, rt.path, isProbe)
			}
		}
	}
}
