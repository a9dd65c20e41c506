package redisapi

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/top"
	"github.com/thunderdb/thunderdb/service/watch/notify"
)

// eviction returns maxmemory_policy and evicted_keys.
func (s *Server) eviction() (policy string, evicted int64) {
	if s.cfg.Eviction == nil {
		return "noeviction", 0
	}
	return s.cfg.Eviction()
}

// setting is a parameter that CONFIG GET reports.
type setting struct{ name, value string }

func (s *Server) settings() []setting {
	_, maxMemory := s.memoryUsage()
	policy, _ := s.eviction()
	return []setting{
		{"appendonly", "no"},
		{"databases", strconv.Itoa(namespace.Databases)},
		{latencySetting, fmt.Sprint(s.stats.latency.threshold.Load())},
		{"maxclients", strconv.Itoa(s.cfg.Connections)},
		{"maxmemory", fmt.Sprint(maxMemory)},
		{"maxmemory-policy", policy},
		{notifySetting, s.notifier.flags.Load().String()},
		{"proto-max-bulk-len", strconv.Itoa(s.service.MaxValue())},
		{"save", ""},
		{"slowlog-log-slower-than", fmt.Sprint(s.service.Top.SlowLog.Micros.Load())},
		{"slowlog-max-len", fmt.Sprint(s.service.Top.SlowLog.MaxLen.Load())},
		{"timeout", "0"},
	}
}

func configGet(c *conn, args [][]byte) error {
	found := slices.DeleteFunc(c.s.settings(), func(s setting) bool {
		return !slices.ContainsFunc(args[2:], func(pattern []byte) bool {
			return glob.Match(bytes.ToLower(pattern), []byte(s.name))
		})
	})
	c.out.Map(len(found))
	for _, s := range found {
		if s.name == notifySetting {
			s.value = c.s.notifier.setting(c.ctx).String()
		}
		c.out.String(s.name)
		c.out.String(s.value)
	}
	return nil
}

// configSet handles CONFIG SET parameter value [parameter value...]. It sets all parameters or none.
func configSet(c *conn, args [][]byte) error {
	if err := c.grant.Check(auth.Admin); err != nil {
		return command.Rejection(err)
	}
	if len(args)%2 != 0 {
		return command.ArityError("config|set")
	}
	changes := map[*atomic.Int64]int64{}
	var events *notify.Flags
	for pair := range slices.Chunk(args[2:], 2) {
		var target *atomic.Int64
		var low, high int64
		switch strings.ToLower(string(pair[0])) {
		case notifySetting:
			flags, err := notify.ParseFlags(string(pair[1]))
			if err != nil {
				return resp.Error(fmt.Sprintf("ERR CONFIG SET failed: '%s': %v", notifySetting, err))
			}
			events = &flags
			continue
		case "slowlog-log-slower-than":
			target = &c.s.service.Top.SlowLog.Micros
			low = -1
			high = math.MaxInt64
		case latencySetting:
			target = &c.s.stats.latency.threshold
			low = 0
			high = math.MaxInt64
		case "slowlog-max-len":
			target = &c.s.service.Top.SlowLog.MaxLen
			low = 0
			high = top.MaxSlowLen
		default:
			return resp.Error(fmt.Sprintf("ERR CONFIG SET does not support '%.128s': configure nodes with the flags of thunderdb serve", pair[0]))
		}
		n, err := command.ParseInt(pair[1])
		if err != nil || n < low || n > high {
			return resp.Error(fmt.Sprintf("ERR CONFIG SET failed: '%s' must be an integer from %d to %d", pair[0], low, high))
		}
		changes[target] = n
	}
	if events != nil && c.s.awaitsData() {
		return command.ErrLoading
	}
	if events != nil {
		err := c.s.notifier.set(c.ctx, *events)
		if errors.Is(err, node.ErrNotReady) {
			return command.Rejection(err)
		}
		if err != nil {
			return resp.Error(fmt.Sprintf("ERR CONFIG SET failed: '%s': %v", notifySetting, err))
		}
	}
	for target, n := range changes {
		target.Store(n)
	}
	c.out.OK()
	return nil
}
