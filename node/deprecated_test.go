package node

import (
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/kv/memorykv"
)

func TestDeprecatedConfigFields(t *testing.T) {
	t.Parallel()
	store, err := memorykv.New(memorykv.Options{Partitions: 8})
	if err != nil {
		t.Fatal(err)
	}
	n, err := New(t.Context(), Config{
		Name: "n1", Founder: true, FoundingWait: time.Second, Partitions: 8, Replicas: 2, ForgetAfter: time.Hour, Secret: "s3cret",
	}, store, &spot{c: newCluster(t, 0)}, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	if r := n.cfg.Ring; !r.Founder || r.FoundingWait != time.Second || r.Partitions != 8 || r.Replicas != 2 || r.ForgetAfter != time.Hour {
		t.Errorf("ring configuration %+v", r)
	}
	if got := n.identity().Secrets(); len(got) != 1 || string(got[0]) != "s3cret" {
		t.Errorf("secrets %q", got)
	}
}

func TestDeprecatedStatusFields(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	n := c.node("n1")
	if status, err := n.Status(t.Context()); err != nil || status.Members[0].Software != "test" {
		t.Errorf("%+v, %v", status.Members, err)
	}
	before := n.Upkeep().UnderReplicated
	c.kill("n3")
	if after := n.Upkeep().UnderReplicated; before != 0 || after != testPartitions {
		t.Errorf("%d under-replicated partitions before the failure and %d after", before, after)
	}
}
