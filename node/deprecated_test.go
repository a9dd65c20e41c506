package node

import (
	"context"
	"encoding/json"
	"slices"
	"testing"
	"testing/synctest"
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

func TestDeprecatedAttachRosterAndAttachSentinel(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		echo := func(_ context.Context, in json.RawMessage) (any, error) { return in, nil }
		var roster RosterSubstrate
		asks := map[string]func(context.Context, string, any, any) error{}
		c := newAskingCluster(t, func(n *Node) { // The askers of n2 remain.
			roster = n.AttachRoster("roster", echo)
			asks["roster"] = roster.Ask
			asks["sentinel"] = n.AttachSentinel(echo)
		})
		c.addSilent("silent")
		if got := roster.Members(); !slices.Equal(got, []string{"n1"}) {
			t.Errorf("got the members %q, want n1", got)
		}
		for question, ask := range asks {
			var out string
			if err := ask(t.Context(), "n1", "hello", &out); err != nil || out != "hello" {
				t.Errorf("%s: got %q, %v", question, out, err)
			}
			if c.node("n1").answers[question] == nil {
				t.Errorf("%s is not registered under that name", question)
			}
			waited := waitsForSilent(t, func(ctx context.Context, member string) error { return ask(ctx, member, "hello", nil) })
			if waited != (question == "sentinel") {
				t.Errorf("%s: waited %t for a silent node", question, waited)
			}
		}
	})
}
