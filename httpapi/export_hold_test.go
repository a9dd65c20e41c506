package httpapi

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

func TestLongExportExtendsItsHold(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	began := time.Now().UnixMilli()
	var elapsed atomic.Int64
	s := f.serve(t, Config{Now: func() time.Time { return time.UnixMilli(began + elapsed.Load()) }})
	for i := range 3001 {
		key := fmt.Sprint(i)
		f.Entries[key] = kv.Entry{Key: []byte(key)}
	}
	var retains []bool
	f.list = func(req node.ListRequest) error {
		retains = append(retains, req.Retain && req.Previous == began)
		elapsed.Add(extendHoldEvery.Milliseconds() / 2)
		return nil
	}
	ask(s, "GET", "/v1/export", "")
	if want := []bool{true, false, true, false}; !slices.Equal(retains, want) {
		t.Errorf("pages that ask for the hold: %v, want %v", retains, want)
	}
}
