package migrate

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"
)

// maxReplicaChain limits the replicas between a server and its master, which may form a cycle.
const maxReplicaChain = 8

// Server describes the replication state of a Redis process.
type Server struct {
	Addr string
	// RunID changes when the process restarts. It is empty if it is unknown.
	RunID   string
	Started time.Time
	// Head is the end of its stream. Previous is where it left its former stream, at a promotion or restart.
	Head, Previous Position

	upstream     string // A replica replicates from this address.
	linkUp       bool
	goodReplicas int64
}

func parseInfo(text string) map[string]string {
	fields := map[string]string{}
	for line := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(line, ":")
		fields[name] = value
	}
	return fields
}

func (r *Redis) describe(ctx context.Context, addr string) (Server, error) {
	text, err := r.query(ctx, addr, "INFO")
	if err != nil {
		return Server{}, err
	}
	info := parseInfo(text)
	offset, err := strconv.ParseInt(info["master_repl_offset"], 10, 64)
	if err != nil || info["master_replid"] == "" {
		return Server{}, forbidden(errors.New("INFO of " + addr + " has no replication offset"))
	}
	number := func(field string) int64 { return reply{text: info[field]}.int() }
	s := Server{
		Addr:         addr,
		RunID:        info["run_id"],
		Started:      time.Now().Add(-time.Duration(number("uptime_in_seconds")) * time.Second),
		Head:         Position{info["master_replid"], offset},
		Previous:     Position{info["master_replid2"], number("second_repl_offset") - 1},
		linkUp:       info["master_link_status"] == "up",
		goodReplicas: number("min_slaves_good_slaves"),
	}
	if host := info["master_host"]; host != "" {
		s.upstream = net.JoinHostPort(host, info["master_port"])
	}
	return s, nil
}

// Master describes the server at addr or, if that is a replica, the master whose writes it receives.
// It fails if a link between them is down, or if the master does not accept the source's credentials.
func (r *Redis) Master(ctx context.Context, addr string) (Server, error) {
	s, err := r.describe(ctx, addr)
	if err != nil {
		return Server{}, err
	}
	return r.masterOf(ctx, s)
}

// Identify describes the master of addr if that can be asked, and otherwise the replica at addr. A replica gets
// no RunID, because it can lose its data without a restart.
func (r *Redis) Identify(ctx context.Context, addr string) (Server, error) {
	s, err := r.describe(ctx, addr)
	if err != nil {
		return Server{}, err
	}
	if master, err := r.masterOf(ctx, s); err == nil {
		return master, nil
	}
	s.RunID = ""
	return s, nil
}

func (r *Redis) masterOf(ctx context.Context, s Server) (Server, error) {
	for range maxReplicaChain {
		if s.upstream == "" {
			return s, nil
		}
		if !s.linkUp {
			return Server{}, fmt.Errorf("the replica %s is not connected to its master %s", s.Addr, s.upstream)
		}
		next, err := r.describe(ctx, s.upstream)
		if err != nil {
			return Server{}, fmt.Errorf("ask the master of the replica %s: %w", s.Addr, err)
		}
		if next.Head.ID != s.Head.ID {
			return Server{}, fmt.Errorf("the replica %s and its master %s have different replication IDs", s.Addr, s.upstream)
		}
		s = next
	}
	return Server{}, fmt.Errorf("found no master in a chain of %d replicas", maxReplicaChain)
}

// RefusesWrites reports whether min-replicas-to-write is known to block a master's writes, even with one more replica.
func (r *Redis) RefusesWrites(ctx context.Context, master Server) bool {
	lookup := r.Lookup(master.Addr)
	defer lookup.Close()
	replies, err := lookup.ask(ctx, 0, []string{"CONFIG", "GET", "min-replicas-to-write"})
	return err == nil && replies[0].at(1).int() > master.goodReplicas+1
}
