package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/unreadable"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
)

// clusterStatus serves GET /v1/cluster.
func (s *Server) clusterStatus(w http.ResponseWriter, r *http.Request) error {
	s.service.AwaitStartup(r.Context()) // Server.serve skips this wait for urgent routes.
	ctx := s.deadline(r)
	defer ctx.End()
	// The executors are located concurrently, so that a silent member does not delay the request twice.
	request := r.Context()
	locate := sync.OnceValues(func() (client.Executor, []client.Executor) { return s.service.Transactions.Locate(request) })
	go locate()
	importWarnings := sync.OnceValue(func() []client.Fault { return s.service.ImportWarnings(request) })
	go importWarnings()
	status, err := s.node.Status(ctx)
	if err != nil {
		return err
	}
	doc := client.Cluster{
		State: string(status.State), Problems: make([]client.Fault, len(status.Problems)),
		Name: status.Cluster, RingVersion: status.Ring, Settled: status.Settled, Hints: status.Hints,
		UnderReplicated: status.UnderReplicated, Unserved: status.Unserved,
		Pending: status.Pending, Foreign: status.Foreign, Members: make([]client.Member, len(status.Members)),
		InitialData: status.InitialData,
	}
	first, executors := locate()
	doc.Executor = first.Node
	doc.ExecutorState = first.State
	doc.Executors = executors
	for i, p := range status.Problems {
		if p.Kind == problemkind.UnreadableKeys && grantOf(w).CheckListing(nil) != nil {
			p.What = unreadable.Unnamed
		}
		doc.Problems[i] = client.Fault{Kind: p.Kind, State: string(p.State), Node: p.Node, What: p.What, Do: p.Do, Transient: p.Transient, Warning: p.Warning}
	}
	doc.Problems = append(doc.Problems, importWarnings()...)
	doc.Problems = append(doc.Problems, s.service.Transactions.OutageWarnings()...)
	if c := status.Change; c != nil {
		change := client.Change(*c)
		change.WaitingFor = append([]string{}, c.WaitingFor...) // Encode an empty list as [], not null.
		doc.Change = &change
	}
	if at := status.LastRepair; !at.IsZero() {
		at = at.UTC().Truncate(time.Second)
		doc.LastRepair = &at
	}
	for i, m := range status.Members {
		doc.Members[i] = memberDocument(&m)
	}
	if !seesCounts(w) {
		hideCounts(&doc)
	}
	return s.writeJSON(w, doc)
}

// leaveCluster serves POST /v1/cluster/leave. The node then drains in the background and exits. Clients can poll
// /v1/cluster to wait for that.
func (s *Server) leaveCluster(w http.ResponseWriter, r *http.Request) error {
	if err := s.changeTopology(r, s.node.Leave); err != nil {
		return err
	}
	w.WriteHeader(http.StatusAccepted)
	return nil
}

// forceAdvice is the advice added to the error when a member cannot be removed because a majority is down.
const forceAdvice = "start the members that are down, which loses nothing; as a last resort, force=true (thunderdb forget --force) removes this member " +
	"and every other member that is down; keys and writes that only they hold are lost, " +
	"and they can rejoin only with an empty store"

// forgetMember serves POST /v1/cluster/forget/{name}.
func (s *Server) forgetMember(w http.ResponseWriter, r *http.Request) error {
	name := strings.TrimPrefix(r.URL.Path, "/v1/cluster/forget/")
	if name == "" {
		return invalid("the member name is missing")
	}
	force, err := parseForce(r)
	if err != nil {
		return err
	}
	err = s.changeTopology(r, func(ctx context.Context, opts node.ChangeOptions) error { return s.node.Forget(ctx, name, force, opts) })
	if errors.Is(err, node.ErrTooFew) && !force {
		err = fmt.Errorf("%w; %s", err, forceAdvice)
	}
	if err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// replicasOf parses the replication factor in a request's path.
func replicasOf(r *http.Request) (int, error) {
	return parseReplicas(strings.TrimPrefix(r.URL.Path, "/v1/cluster/replicas/"))
}

func parseReplicas(text string) (int, error) {
	replicas, err := strconv.Atoi(text)
	if err != nil || replicas < 1 || replicas > node.MaxReplicas {
		return 0, invalid("%q replicas: want 1 to %d", text, node.MaxReplicas)
	}
	return replicas, nil
}

// planReplicas serves GET /v1/cluster/replicas/{n}.
func (s *Server) planReplicas(w http.ResponseWriter, r *http.Request) error {
	replicas, err := replicasOf(r)
	if err != nil {
		return err
	}
	ctx := s.deadline(r)
	defer ctx.End()
	p, err := s.node.PlanReplicas(ctx, replicas)
	if err != nil {
		return err
	}
	if !seesCounts(w) {
		p.BytesToCopy = 0
		p.BytesToFree = 0
	}
	return s.writeJSON(w, client.ReplicasPlan(p))
}

// setReplicas serves POST /v1/cluster/replicas/{n}.
func (s *Server) setReplicas(w http.ResponseWriter, r *http.Request) error {
	replicas, err := replicasOf(r)
	if err != nil {
		return err
	}
	change := func(ctx context.Context, opts node.ChangeOptions) error {
		return s.node.SetReplicas(ctx, replicas, opts)
	}
	if err := s.changeTopology(r, change); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// ringTable serves GET /v1/ring.
func (s *Server) ringTable(w http.ResponseWriter, r *http.Request) error {
	current := s.node.Ring()
	if current == nil {
		return node.ErrNotReady
	}
	doc := s.ringDocument(current)
	if next := s.node.NextRing(); next != nil {
		doc.Next = s.ringDocument(next)
	}
	return s.writeJSON(w, doc)
}

func (s *Server) ringDocument(r *ring.Ring) *client.Ring {
	record := r.Record()
	doc := &client.Ring{
		Version: record.Version, Cluster: record.Cluster,
		Partitions: record.Partitions, Replicas: record.Replicas,
		Layout: record.Layout.String(), Ungrouped: record.Ungrouped,
		Members: make([]client.RingMember, len(record.Members)),
		Table:   make([][]int, record.Partitions),
	}
	for i, m := range record.Members {
		doc.Members[i] = client.RingMember{
			Name: m.Name, HTTP: s.node.HTTPAddr(m.Name), Weight: m.Weight, Zone: m.Zone,
		}
	}
	for p := range doc.Table {
		doc.Table[p] = r.Replicas(p)
	}
	return doc
}

// explain serves GET /v1/explain/{key}.
func (s *Server) explain(w http.ResponseWriter, r *http.Request) error {
	key, err := s.pathKey(r, "/v1/explain/")
	if err != nil {
		return err
	}
	db, err := parseDatabase(r.URL.Query())
	if err != nil {
		return err
	}
	ctx := s.deadline(r)
	defer ctx.End()
	request := r.Context()
	locate := sync.OnceValue(func() client.Executor { return s.service.Transactions.LocateKey(request, db, key) })
	go locate() // Concurrently, so that a silent member does not delay the request twice.
	explanation, err := s.node.Explain(ctx, db.Key(key))
	if err != nil {
		return failure{err: err, key: key}
	}
	doc := client.Explanation{
		Partition: explanation.Partition, Owner: explanation.Owner,
		Replicas: make([]client.Replica, len(explanation.Replicas)), RingVersion: explanation.Ring,
	}
	doc.Key, doc.KeyB64 = textOrBytes(key)
	home := locate()
	doc.Journal = home.Journal
	doc.Executor = home.Node
	doc.ExecutorState = home.State
	for i, replica := range explanation.Replicas {
		doc.Replicas[i] = client.Replica{
			Name: replica.Name, Addr: replica.HTTP, Alive: replica.Alive, State: replica.State,
		}
		if !replica.Version.IsZero() {
			written := replica.Version.Wall().UTC()
			doc.Replicas[i].Version = replica.Version.String()
			doc.Replicas[i].Written = &written
		}
	}
	return s.writeJSON(w, doc)
}

// pathKey extracts and validates the key that follows prefix in a request's path.
func (s *Server) pathKey(r *http.Request, prefix string) ([]byte, error) {
	key := []byte(strings.TrimPrefix(r.URL.Path, prefix))
	return key, validate.Key(key, s.limits.Key)
}

func memberDocument(m *node.MemberState) client.Member {
	return client.Member{
		Name: m.Name, HTTP: m.HTTP, Peer: m.Peer, Gossip: m.Gossip, Status: m.Status, Weight: m.Weight, Zone: m.Zone,
		Partitions: m.Partitions, Held: m.Held, Keys: m.Keys, Bytes: m.Bytes, Version: m.Version,
		Trouble: m.Trouble, Lacks: m.Lacks, Silent: m.Silent,
		Store: m.Store, Console: m.Console, Eviction: m.Eviction, Evicted: m.Evicted,
		Requests: m.Requests, RequestMicros: m.RequestMicros, Repaired: m.Repaired,
		StoreBytes: m.StoreBytes, StoreLimit: m.StoreLimit, Tombstones: m.Tombstones,
		DamagedFile: m.DamagedFile, DamagedPartitions: m.DamagedPartitions, DamageFound: m.DamageFound,
		Scrubs: m.Scrubs, LastScrub: m.LastScrub.UTC().Truncate(time.Second),
	}
}
