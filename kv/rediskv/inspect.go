package rediskv

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/gomodule/redigo/redis"
	"golang.org/x/sync/errgroup"
)

// inspect checks that each server is new enough, and runs in the mode that the URL implies: standalone or Cluster.
func (s *Store) inspect(ctx context.Context) error {
	return s.eachServer(ctx, func(_ string, send sender) error {
		info := &command{name: "INFO", args: []any{"server"}}
		send(info)
		return s.checkInfo(redis.String(info.result()))
	})
}

// inspectPolicy checks that the servers do not evict entries.
func (s *Store) inspectPolicy(ctx context.Context) error {
	policies, err := s.readPolicies(ctx)
	if err != nil {
		return err
	}
	if policies.any(func(p policy) bool { return p.name == "" }) {
		s.log.Warn("cannot read maxmemory-policy with INFO or CONFIG; make sure that it is not allkeys-*", "redis", s.target.String())
	}
	s.eviction.adopt(policies)
	return policies.check()
}

// sender sends commands to one server.
type sender func(...*command)

// eachServer calls do for a standalone server. In a Cluster, it calls do for one member, and then for all
// masters in parallel.
func (s *Store) eachServer(ctx context.Context, do func(addr string, send sender) error) error {
	c := s.client.cluster
	if c == nil {
		return do(s.target.hosts[0], func(commands ...*command) { s.client.send(ctx, commands...) })
	}
	inspect := func(m *member) error {
		if err := do(m.addr, func(commands ...*command) { c.ask(ctx, m, commands...) }); err != nil {
			return fmt.Errorf("%s: %w", m.addr, err)
		}
		return nil
	}
	first := c.pickMember() // If this member fails, its rank drops, so a retry picks another.
	if err := inspect(first); err != nil {
		return err
	}
	masters, err := c.masters(ctx, first)
	if err != nil {
		return fmt.Errorf("%s: %w", first.addr, explainOpen(err))
	}
	var all errgroup.Group
	for _, m := range masters {
		all.Go(func() error { return inspect(m) })
	}
	return all.Wait()
}

// parseInfo returns the fields of an INFO reply.
func parseInfo(info string) map[string]string {
	fields := make(map[string]string)
	for line := range strings.Lines(info) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			fields[name] = value
		}
	}
	return fields
}

// checkInfo checks the server's version and mode, given the result of INFO.
func (s *Store) checkInfo(info string, err error) error {
	if isRedisError(err, "NOPERM") {
		s.log.Warn("cannot check the redis version without permission for INFO; 7.0 or newer is required", "redis", s.target.String())
		return nil
	}
	if err != nil {
		return explainOpen(err)
	}
	fields := parseInfo(info)
	version := fields["redis_version"]
	major, _, _ := strings.Cut(version, ".")
	if n, err := strconv.Atoi(major); err == nil && n < minVersion {
		return fmt.Errorf("the server is Redis %s, but must be %d.0 or newer", version, minVersion)
	}
	// Valkey 8 reports server_mode.
	switch cluster := cmp.Or(fields["redis_mode"], fields["server_mode"]) == "cluster"; {
	case cluster && !s.target.cluster():
		return errors.New("the server is part of a Redis Cluster: list two or more hosts, separated by commas")
	case !cluster && s.target.cluster():
		return errors.New("the server does not run in Cluster mode: list one host only")
	}
	return nil
}

// explainOpen adds the likely cause to an error from opening the store, if access was denied or the
// server is not Redis.
func explainOpen(err error) error {
	var answer redis.Error
	var held *heldError
	var certificate *tls.CertificateVerificationError
	for _, prefix := range [...]string{"NOAUTH", "WRONGPASS", "NOPERM"} {
		if isRedisError(err, prefix) {
			return fmt.Errorf("access denied: %w", err)
		}
	}
	if errors.As(err, &answer) || errors.As(err, &held) || errors.As(err, &certificate) || isNetwork(err) {
		return err
	}
	return fmt.Errorf("the server does not speak the Redis protocol: %w", err)
}
