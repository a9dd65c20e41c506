package planner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/ring"
)

// member returns the member with a one-letter name. An upper-case letter is the same node with a new store.
func member(letter rune) ring.Member {
	return ring.Member{Name: strings.ToLower(string(letter)), Storage: uint64(letter), Weight: 1}
}

func members(letters string) (out []ring.Member) {
	for _, letter := range letters {
		out = append(out, member(letter))
	}
	return out
}

// scene describes the inputs of node a, in a grouped cluster with the members a to e. Strings list nodes by letter.
type scene struct {
	ring       string // It replaces the members.
	inProgress Change

	down, waiting, silent, merging string
	full, tight, ignoresSpace      string

	synced, mayWithdraw, regrouping bool
}

func (s scene) members() string { return cmp.Or(s.ring, "abcde") }

func (s scene) rings(t *testing.T) Rings {
	t.Helper()
	first := ring.Record{Version: 1, Cluster: "c", Partitions: 256, Replicas: 3, Layout: ring.Grouped, Members: members(s.members())}
	live := made(t, first)
	rings := Rings{Live: live, Read: live[0], Build: ring.New}
	if s.inProgress.Empty() {
		return rings
	}
	second, err := Next(live, s.inProgress)
	if err != nil {
		t.Fatal(err)
	}
	rings.Live = append(live, made(t, second)...)
	if !s.synced {
		rings.Restorable = &first
	}
	return rings
}

func (s scene) running() []ring.Member {
	return filter(members(s.members()+s.waiting), func(m ring.Member) bool { return !lists(s.down, m) })
}

func lists(letters string, m ring.Member) bool { return strings.ContainsRune(letters, rune(m.Storage)) }

func (s scene) nodes() Nodes {
	nodes := Nodes{Name: "a", Storage: 'a', MayWithdraw: s.mayWithdraw, Regrouping: s.regrouping, Replies: map[uint64]Reply{}}
	var seen []membership.Node
	for _, m := range s.running() {
		meta := membership.NodeMeta{Storage: m.Storage, Cluster: "c"}
		seen = append(seen, membership.Node{Name: m.Name, Status: membership.Alive, NodeMeta: meta})
		reply := Reply{Storage: m.Storage, Merging: lists(s.merging, m)}
		if lists(s.silent, m) {
			reply.Err = context.DeadlineExceeded
		}
		nodes.Replies[m.Storage] = reply
	}
	nodes.View = membership.NewView(seen)
	return nodes
}

func (s scene) stores() forecast.Stores {
	stores := forecast.Stores{}
	for _, m := range s.running() {
		store := forecast.Store{Storage: m.Storage, Free: 1 << 40, MissesWrites: lists(s.tight, m), IgnoreSpace: lists(s.ignoresSpace, m)}
		if lists(s.members(), m) {
			store.Data = 1 << 30
		}
		if lists(s.full, m) {
			store.Free = 1
		}
		store.Total = store.Data + store.Free
		stores[m.Name] = store
	}
	return stores
}

// summary lists a proposal's members, and then how it differs from the defaults of a scene.
func summary(p *Proposal) string {
	parts := []string{""}
	add := func(applies bool, format string, args ...any) {
		if applies {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}
	if r := p.Record; p.Empty() {
		parts[0] = "nothing"
	} else {
		for _, m := range r.Members {
			parts[0] += string(rune(m.Storage))
			add(m.Weight != 1, "%s has weight %d", m.Name, m.Weight)
			add(m.Zone != "", "%s in %s", m.Name, m.Zone)
		}
		for _, o := range r.Removed {
			add(o.Forgotten, "forgets %c", o.Storage)
		}
		add(r.Replicas != 3, "%d replicas", r.Replicas)
		add(r.Layout != ring.Grouped, "%s", r.Layout)
		add(len(r.Ungrouped) > 0, "ungrouped %s", strings.Join(r.Ungrouped, ""))
		add(r.Cancels != 0, "cancels %d", r.Cancels)
		add(r.Cluster != "c", "generation %s", r.Cluster)
	}
	add(p.Refusal != nil, "refused")
	for _, r := range p.Rejections {
		parts = append(parts, fmt.Sprintf("rejects %s of %s", r.Kind, r.Member.Name))
	}
	for _, o := range p.Omissions {
		parts = append(parts, o.What)
	}
	return strings.Join(parts, ", ")
}

var (
	joinOfF  = Change{Join: members("f")}
	leaveOfE = Change{Leave: []uint64{'e'}}
)

func TestProposals(t *testing.T) {
	t.Parallel()
	heavyB := []ring.Member{{Name: "b", Storage: 'b', Weight: 2}}
	replaceE := Reconcile{Join: members("f"), Forget: []uint64{'e'}, Replaced: []uint64{'e'}}
	for name, tt := range map[string]struct {
		scene  scene
		intent Intent
		want   string
	}{
		"replicas":               {scene{}, SetReplicas{5}, "abcde, 5 replicas"},
		"same replicas":          {scene{down: "e"}, SetReplicas{3}, "nothing"},
		"replicas without space": {scene{full: "b"}, SetReplicas{5}, "abcde, 5 replicas, refused"},
		"layout":                 {scene{}, SetLayout{ring.Scattered}, "abcde, scattered"},
		"same layout":            {scene{}, SetLayout{ring.Grouped}, "nothing"},

		"leave":               {scene{}, Leave{'e'}, "abcd"},
		"leave again":         {scene{inProgress: leaveOfE}, Leave{'e'}, "nothing"},
		"leave without space": {scene{full: "abcd"}, Leave{'e'}, "abcd, refused"},
		"leave of a joiner":   {scene{ring: "bcd", waiting: "a", inProgress: Change{Join: members("a")}, mayWithdraw: true}, Leave{'a'}, "bcd, cancels 2"},
		"exit":                {scene{}, Exit{'e'}, "abcd, forgets e"},
		"exit while draining": {scene{inProgress: leaveOfE}, Exit{'e'}, "abcd, forgets e"},
		"exit again":          {scene{inProgress: Change{Forget: []uint64{'e'}}}, Exit{'e'}, "nothing"},

		"forget":                 {scene{down: "e"}, Forget{Name: "e"}, "abcd, forgets e"},
		"replace":                {scene{down: "e", waiting: "f"}, Forget{Name: "e", Replacement: 'f'}, "abcdf, forgets e"},
		"replace in a rebalance": {scene{down: "e", waiting: "f", inProgress: leaveOfE}, Forget{Name: "e", Replacement: 'f'}, "abcd, forgets e"},
		"small replacement":      {scene{down: "e", waiting: "f", full: "f"}, Forget{Name: "e", Replacement: 'f'}, "abcdf, forgets e, refused, rejects join of f"},

		"force":                        {scene{ring: "abc", down: "bc"}, Force{"g"}, "a, forgets b, forgets c, generation g"},
		"force prefers returned nodes": {scene{ring: "abc", down: "bc", waiting: "Bf"}, Force{"g"}, "aB, forgets b, forgets c, generation g"},
		"force omits a small node":     {scene{ring: "abc", down: "bc", waiting: "B", full: "B"}, Force{"g"}, "a, forgets b, forgets c, generation g"},
		"force when nothing fits":      {scene{down: "cde", waiting: "f", full: "abf"}, Force{"g"}, "abf, forgets c, forgets d, forgets e, ungrouped f, generation g"},

		"cancel a leave":          {scene{inProgress: leaveOfE}, Cancel{2}, "abcde, cancels 2"},
		"cancel a join":           {scene{inProgress: joinOfF, waiting: "f"}, Cancel{2}, "abcde, cancels 2"},
		"supersede":               {scene{inProgress: leaveOfE, waiting: "f"}, Supersede{members("f")}, "abcdef, ungrouped f, cancels 2"},
		"supersede without space": {scene{inProgress: leaveOfE, waiting: "f", full: "f"}, Supersede{members("f")}, "nothing, rejects join of f"},

		"join":                        {scene{waiting: "fg"}, Reconcile{Join: members("fg")}, "abcdefg"},
		"join of a small node":        {scene{waiting: "fg", full: "f"}, Reconcile{Join: members("fg")}, "abcdeg, rejects join of f"},
		"join that ignores space":     {scene{waiting: "f", full: "f", ignoresSpace: "f"}, Reconcile{Join: members("f")}, "abcdef"},
		"join beside full members":    {scene{waiting: "f", tight: "abcde"}, Reconcile{Join: members("f")}, "abcdef, ungrouped f"},
		"two new stores of three":     {scene{ring: "abc", down: "bc", waiting: "BC"}, Reconcile{Join: members("BC")}, "aBc, forgets b, cannot replace or remove a member"},
		"automatic replacement":       {scene{down: "e", waiting: "f"}, replaceE, "abcdf, forgets e"},
		"silent node replaces nobody": {scene{down: "e", waiting: "f", silent: "f"}, replaceE, "nothing, f cannot join"},
		"small node replaces nobody":  {scene{down: "e", waiting: "f", full: "f"}, replaceE, "nothing, rejects join of f"},
		"removal without space":       {scene{down: "e", full: "abcd"}, Reconcile{Forget: []uint64{'e'}}, "nothing, rejects removal of e"},
		"weight with a join":          {scene{waiting: "f"}, Reconcile{Join: members("f"), Alter: heavyB}, "abcdef, b has weight 2"},
		"weight without space":        {scene{full: "b"}, Reconcile{Alter: heavyB}, "nothing, rejects weight or zone of b"},

		"preview of waiting nodes":    {scene{waiting: "fg", silent: "g"}, Preview{Of: Pending{}}, "abcdef, g cannot join"},
		"preview of a small capacity": {scene{waiting: "f"}, Preview{Pending{}, []Assumption{{Name: "f", Capacity: 1}}}, "abcdef, refused, rejects join of f"},
		"preview of a deferred zone":  {scene{}, Preview{Pending{}, []Assumption{{Name: "b", Zone: new("z")}}}, "abcde"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stores := tt.scene.stores()
			p, err := Plan(tt.scene.rings(t), tt.scene.nodes(), stores, tt.intent)
			if got := summary(&p); err != nil || got != tt.want {
				t.Errorf("got %q, %v; want %q", got, err, tt.want)
			}
			if !reflect.DeepEqual(stores, tt.scene.stores()) {
				t.Error("the stores were modified")
			}
		})
	}
}

// The stores are nil here, because no refusal may wait for their reports.
func TestRefusals(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		scene  scene
		intent Intent
		want   error
	}{
		"during a rebalance":         {scene{inProgress: leaveOfE}, SetReplicas{2}, ErrBusy},
		"member is down":             {scene{down: "e"}, SetLayout{ring.Scattered}, ErrBlocked},
		"member has a new store":     {scene{down: "e", waiting: "E"}, Leave{'a'}, ErrBusy},
		"majority is down":           {scene{down: "cde"}, Leave{'a'}, ErrTooFew},
		"last member":                {scene{ring: "a"}, Leave{'a'}, ErrLastMember},
		"forget an unknown name":     {scene{}, Forget{Name: "x"}, ErrNoMember},
		"forget a running member":    {scene{}, Forget{Name: "e", Force: true}, ErrMemberUp},
		"forget while regrouping":    {scene{down: "e", regrouping: true}, Forget{Name: "e"}, ErrMemberUp},
		"forget without quorums":     {scene{down: "de"}, Forget{Name: "e"}, ErrTooFew},
		"replace without a majority": {scene{down: "cde", waiting: "f"}, Forget{Name: "e", Replacement: 'f'}, ErrNoMajority},
		"unknown replacement":        {scene{down: "e"}, Forget{Name: "e", Replacement: 'f'}, ErrBusy},
		"cancel nothing":             {scene{}, Cancel{1}, ErrNotCancellable},
		"cancel an older version":    {scene{inProgress: leaveOfE}, Cancel{1}, ErrBusy},
		"cancel after the sync":      {scene{inProgress: leaveOfE, synced: true}, Cancel{2}, ErrNotCancellable},
		"cancel a rebuild":           {scene{inProgress: Change{Forget: []uint64{'e'}}}, Cancel{2}, ErrNotCancellable},
		"cancel a recovery":          {scene{inProgress: joinOfF, waiting: "f", merging: "f"}, Cancel{2}, ErrNotCancellable},
		"cancel a silent join":       {scene{inProgress: joinOfF, waiting: "f", silent: "f"}, Cancel{2}, ErrBusy},
	} {
		if _, err := Plan(tt.scene.rings(t), tt.scene.nodes(), nil, tt.intent); !errors.Is(err, tt.want) {
			t.Errorf("%s: got %v, want %v", name, err, tt.want)
		}
	}
}

func TestForgetWhileRegroupingAdvisesARetry(t *testing.T) {
	t.Parallel()
	s := scene{down: "e", regrouping: true}
	_, err := Plan(s.rings(t), s.nodes(), nil, Forget{Name: "e", Force: true})
	if !errors.Is(err, ErrMemberUp) || !strings.Contains(err.Error(), "try again") {
		t.Errorf("got %v, want ErrMemberUp with the advice to try again", err)
	}
}

func TestJoinAsksForRepliesAndThenForStores(t *testing.T) {
	t.Parallel()
	s := scene{waiting: "fg"}
	nodes := s.nodes()
	delete(nodes.Replies, 'g')
	for _, want := range []error{&MissingInput{Replies: members("g")}, &MissingInput{Stores: true}} {
		if _, err := Plan(s.rings(t), nodes, nil, Reconcile{Join: members("fg")}); !reflect.DeepEqual(err, want) {
			t.Errorf("got %#v, want %#v", err, want)
		}
		nodes = s.nodes()
	}
}
