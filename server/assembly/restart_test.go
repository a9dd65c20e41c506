package assembly

import (
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node"
)

func TestDecideRestarts(t *testing.T) {
	t.Parallel()
	replacing := Join{Seeds: []string{"a"}, Bootstrap: true, Replicas: 3, Replace: []string{"n9"}}
	rejoining := Join{Seeds: []string{"a", "b"}, Bootstrap: true, Replicas: 3, Cluster: "c1"}
	member := func(err error) Exit { return Exit{Err: err, Cluster: "c1", Known: []string{"a", "b"}} }
	for name, test := range map[string]struct {
		join Join
		exit Exit
		want Restart
	}{
		"a new address":       {replacing, member(ErrReannounce), Restart{Store: KeepStore, Join: replacing}},
		"removed":             {replacing, member(node.ErrRemoved), Restart{Store: EmptyStore, Join: rejoining}},
		"a lost store":        {replacing, member(node.ErrLostStore), Restart{Store: ReopenStore, Join: rejoining}},
		"a rolled-back store": {replacing, member(node.ErrSetBack), Restart{Store: ReopenStore, Join: rejoining}},
		"recovery":            {replacing, member(node.ErrResume), Restart{Store: ReopenStore, Join: rejoining}},
		"a temporary cluster": {replacing, Exit{Err: ErrTemporary, Unused: true}, Restart{Store: UseMemory, Join: replacing}},
		"a taken host name": {
			replacing,
			Exit{Err: membership.ErrDuplicateName, MayRename: true, Unused: true},
			Restart{Store: EmptyStore, Join: replacing, Rename: true},
		},
		"a second loss before the node has learned the ring again": {
			rejoining,
			Exit{Err: node.ErrLostStore},
			Restart{Store: ReopenStore, Join: rejoining},
		},
		"the cluster is gone": {
			Join{Seeds: []string{"a"}, Cluster: "c1"},
			member(node.ErrForsaken),
			Restart{Store: ReopenStore, Join: Join{Seeds: []string{"a"}}},
		},
	} {
		test.exit.Err = fmt.Errorf("node: %w", test.exit.Err)
		got, err := Decide(test.join, test.exit)
		if got == nil || err != nil {
			t.Errorf("%s: the node stops with %v", name, err)
			continue
		}
		got.Warning = ""
		if !reflect.DeepEqual(*got, test.want) {
			t.Errorf("%s:\n got %+v\nwant %+v", name, *got, test.want)
		}
	}
}

func TestDecideStops(t *testing.T) {
	t.Parallel()
	taken := membership.ErrDuplicateName
	for name, test := range map[string]struct {
		exit Exit
		want error
	}{
		"the node has left":              {Exit{}, nil},
		"a shutdown":                     {Exit{Requested: true}, nil},
		"a new address during shutdown":  {Exit{Err: ErrReannounce, Requested: true}, nil},
		"a removal during shutdown":      {Exit{Err: node.ErrRemoved, Requested: true}, node.ErrRemoved},
		"a demo and a used store":        {Exit{Err: ErrTemporary}, ErrTemporary},
		"a demo during shutdown":         {Exit{Err: ErrTemporary, Requested: true, Unused: true}, nil},
		"an unknown failure":             {Exit{Err: errUnexpectedStop}, errUnexpectedStop},
		"a taken name that the user set": {Exit{Err: taken, Unused: true}, taken},
		"a taken name and a used store":  {Exit{Err: taken, MayRename: true}, taken},
	} {
		if got, err := Decide(Join{}, test.exit); got != nil || !errors.Is(err, test.want) {
			t.Errorf("%s: got %+v, %v; want to stop with %v", name, got, err, test.want)
		}
	}
}

// Several parts may fail at once, so this tries every combination of reasons.
func TestOnlyRemovalEmptiesAUsedStore(t *testing.T) {
	t.Parallel()
	reasons := []error{
		ErrReannounce, membership.ErrDuplicateName, errUnexpectedStop,
		node.ErrRemoved, node.ErrLostStore, node.ErrSetBack, node.ErrResume, node.ErrForsaken,
	}
	for chosen := range 1 << len(reasons) {
		exit := Exit{MayRename: true, Cluster: "c1"}
		for i, reason := range reasons {
			if chosen&(1<<i) != 0 {
				exit.Err = errors.Join(exit.Err, reason)
			}
		}
		got, _ := Decide(Join{}, exit)
		if got == nil || got.Store != EmptyStore {
			continue
		}
		if !errors.Is(exit.Err, node.ErrRemoved) || got.Join.MayBootstrap() {
			t.Errorf("%q: got %+v", exit.Err, *got)
		}
	}
}
