package listing

import (
	"testing"

	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

func TestPageWithinOnePartitionNeedsAMajority(t *testing.T) {
	t.Parallel()
	r := ringtest.New(t, 1, 1, 2, 3)
	answers := newScanAnswers(&topology.State{Ring: r, Read: r}, planOfAll(r, 0))
	page := peer.ScanPage{NextPartition: 0, NextFrom: []byte("m")}
	answers.take(0, page, nil)
	if answers.enough() == nil {
		t.Error("one answer of three completed the page, want two")
	}
	answers.take(1, page, nil)
	if err := answers.enough(); err != nil {
		t.Errorf("with two answers of three, enough = %v, want nil", err)
	}
}
