package txn

import (
	"fmt"
	"testing"

	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/session"
)

func TestRequestRecordsABoundedNumberOfGroups(t *testing.T) {
	t.Parallel()
	r := new(session.Request)
	tx := &Tx{w: &workspace{cache: cache.New()}, scope: scope{request: r}, err: errLong}
	for i := range 10 * maxKeys {
		tx.Prefetch(fmt.Appendf(nil, "{%d}", i))
	}
	if len(r.Groups) == 0 || len(r.Groups) > maxKeys+1 {
		t.Errorf("it has recorded %d groups", len(r.Groups))
	}
}
