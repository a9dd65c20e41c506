package rediskv

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/gomodule/redigo/redis"
	"golang.org/x/sync/errgroup"
)

// inspect checks that the servers are what the URL says, and fit to keep
// entries.
func (s *Store) inspect(ctx context.Context) error {
	c := s.client.cluster
	if c == nil {
		return s.inspectServer(func(commands ...*command) { s.client.send(ctx, commands...) })
	}
	inspect := func(m *member) error {
		if err := s.inspectServer(func(commands ...*command) { c.ask(ctx, m, commands...) }); err != nil {
			return fmt.Errorf("%s: %w", m.addr, err)
		}
		return nil
	}
	first := c.anyone() // where it fails, the next try has another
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

// inspectServer checks the one server that send leads to.
func (s *Store) inspectServer(send func(...*command)) error {
	info := &command{name: "INFO", args: []any{"server"}}
	policy := &command{name: "CONFIG", args: []any{"GET", "maxmemory-policy"}}
	send(info, policy)
	if err := s.judgeInfo(redis.String(info.result())); err != nil {
		return err
	}
	return s.judgePolicy(redis.StringMap(policy.result()))
}

// judgeInfo judges what INFO says.
func (s *Store) judgeInfo(info string, err error) error {
	if says(err, "NOPERM") {
		s.log.Warn("redis does not let this user see its version; it must be 7.0 or newer", "redis", s.target.String())
		return nil
	}
	if err != nil {
		return explainOpen(err)
	}
	facts := make(map[string]string)
	for line := range strings.Lines(info) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			facts[name] = value
		}
	}
	version := facts["redis_version"]
	major, _, _ := strings.Cut(version, ".")
	if n, err := strconv.Atoi(major); err == nil && n < minVersion {
		return fmt.Errorf("it is Redis %s, and must be %d.0 or newer", version, minVersion)
	}
	switch cluster := facts["redis_mode"] == "cluster"; {
	case cluster && !s.target.cluster():
		return errors.New("it runs as part of a Redis Cluster: name two or more hosts of that, separated by commas")
	case !cluster && s.target.cluster():
		return errors.New("it is a server of its own and does not run in Cluster mode: name one host only")
	}
	return nil
}

// judgePolicy judges the server's maxmemory-policy.
func (s *Store) judgePolicy(config map[string]string, err error) error {
	if err != nil {
		var answer redis.Error
		if !errors.As(err, &answer) || passes(err) {
			return explainOpen(err)
		}
		s.log.Warn("redis does not tell its maxmemory-policy; it must not be one that evicts keys without an expiry",
			"redis", s.target.String(), "error", err)
		return nil
	}
	if policy := config["maxmemory-policy"]; strings.HasPrefix(policy, "allkeys-") {
		return fmt.Errorf("it would evict entries when its memory is full (maxmemory-policy %s): "+
			"set maxmemory-policy noeviction", policy)
	}
	return nil
}

// explainOpen says of an error what it means when a store is opened.
func explainOpen(err error) error {
	var answer redis.Error
	var held *heldError
	var certificate *tls.CertificateVerificationError
	for _, prefix := range [...]string{"NOAUTH", "WRONGPASS", "NOPERM"} {
		if says(err, prefix) {
			return fmt.Errorf("it refuses this user: %w", err)
		}
	}
	if errors.As(err, &answer) || errors.As(err, &held) || errors.As(err, &certificate) || isNetwork(err) {
		return err
	}
	return fmt.Errorf("what answers does not speak the protocol of Redis: %w", err)
}
