package node

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
)

func TestRetryWhileRefused(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	n := c.node("n1")
	for refusals, want := range map[int]error{0: kv.ErrNotFound, member.MaxRefused: kv.ErrNotFound, member.MaxRefused + 1: peer.ErrUnavailable} {
		tries := 0
		err := n.self.Retry(t.Context(), nil, func() error {
			tries++
			if tries <= refusals {
				return &member.Refused{By: "n2", Err: peer.ErrStale}
			}
			return kv.ErrNotFound
		})
		if !errors.Is(err, want) || errors.Is(err, peer.ErrStale) || tries != min(refusals, member.MaxRefused)+1 {
			t.Errorf("refused %d times: %d tries, and %v", refusals, tries, err)
		}
	}
	if err := n.self.Retry(t.Context(), nil, func() error { return &member.Refused{By: "n9", Err: peer.ErrStale} }); !errors.Is(err, peer.ErrUnavailable) {
		t.Errorf("refused by who is gone: %v", err)
	}
}
