package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"

	"github.com/gomodule/redigo/redis"
)

const (
	trafficKeys = 20_000
	hotKeys     = 10
)

// The prefixes of keys that do not always have the value that valueOf returns.
const (
	deletedPrefix = "d:"
	counterPrefix = "n:"
	hashPrefix    = "h:"
)

// trafficGroup is rows that share a cluster.
type trafficGroup struct {
	system  *system
	records []string             // They are stored first. The first of them are never deleted.
	prepare func(*cluster) error // It stores what is not a record, and may be nil.
	rows    []trafficRow
}

type trafficRow struct{ own, baseline workload }

func httpTraffic(program string) trafficGroup {
	plain := keys(trafficKeys)
	anyKey := uniform(plain)
	skewed := zipfian(plain)
	hot := uniform(plain[:hotKeys])

	put := httpPut("", http.StatusNoContent)
	putIfPresent := httpPut("If-Match", http.StatusNoContent)
	putIfAbsent := httpPut("If-None-Match", http.StatusPreconditionFailed)

	baseline := mix("PUT, uniform", part{1, put, anyKey})
	return trafficGroup{
		system:  overHTTP(program),
		records: plain,
		rows: []trafficRow{
			{mix("PUT, Zipfian", part{1, put, skewed}), baseline},
			{mix("PUT, one key", part{1, put, uniform(plain[:1])}), baseline},
			{mix("PUT, half conditional, Zipfian", part{2, put, skewed}, part{1, putIfPresent, skewed}, part{1, putIfAbsent, skewed}), baseline},
			{
				mix("GET and PUT, 10 keys", part{1, client.get, hot}, part{1, put, hot}),
				mix("GET and PUT, uniform", part{1, client.get, anyKey}, part{1, put, anyKey}),
			},
		},
	}
}

func respTraffic(program string) trafficGroup {
	plain := keys(trafficKeys)
	deleted := prefixed(deletedPrefix, plain)
	counters := prefixed(counterPrefix, plain)
	hashes := prefixed(hashPrefix, plain)
	anyKey := uniform(plain)

	set := client.put
	incr := part{1, respIncr, uniform(counters)}
	hset := part{1, respCount(0, "HSET", "field", "value"), uniform(hashes)}
	del := part{1, respCount(1, "DEL"), uniform(deleted)}
	expire := part{1, respCount(1, "EXPIRE", 3600), uniform(deleted)}

	baseline := mix("SET", part{1, set, anyKey})
	return trafficGroup{
		system:  onDisk(program),
		records: slices.Concat(plain, deleted),
		prepare: func(c *cluster) error {
			return c.withRESP(func(conn *respClient) error {
				return conn.pipeline(slices.Concat(
					each(counters, func(key string) args { return args{"INCR", key} }),
					each(hashes, func(key string) args { return args{"HSET", key, "field", "first"} }))...)
			})
		},
		rows: []trafficRow{
			{mix("SET, DEL, INCR, HSET and EXPIRE", part{1, set, uniform(deleted)}, del, incr, hset, expire), baseline},
		},
	}
}

// part is one kind of request in a mix.
type part struct {
	weight int
	do     operation
	key    chooser
}

// mix returns a workload that draws each request from its parts, in proportion to their weights.
func mix(name string, parts ...part) workload {
	var weighted []part
	for _, p := range parts {
		weighted = append(weighted, slices.Repeat([]part{p}, p.weight)...)
	}
	do := func(to client, ctx context.Context, keys []string) error {
		p := weighted[rand.IntN(len(weighted))]
		keys[0] = p.key()
		return p.do(to, ctx, keys)
	}
	return workload{name: name, do: do, clients: connections, depth: 1}
}

// httpPut returns a PUT that must get a status. Unless condition is empty, that header is sent with "*".
func httpPut(condition string, status int) operation {
	return func(to client, _ context.Context, keys []string) error {
		c := to.(*httpClient)
		c.begin(http.MethodPut, "/v1/kv/"+keys[0], valueOf(keys[0]))
		if condition != "" {
			c.request.Header.Set(condition, "*")
		}
		return c.expect(status)
	}
}

// respIncr increments a counter that was incremented before.
func respIncr(to client, _ context.Context, keys []string) error { //nolint:revive // It is an operation.
	count, err := redis.Int(to.(*respClient).Do("INCR", keys[0]))
	if err == nil && count < 2 {
		return fmt.Errorf("INCR %s returned %d", keys[0], count)
	}
	return err
}

// respCount returns a command on a key, which must reply with an integer from 0 to most.
func respCount(most int, command string, rest ...any) operation {
	return func(to client, _ context.Context, keys []string) error {
		count, err := redis.Int(to.(*respClient).Do(command, append(args{keys[0]}, rest...)...))
		if err == nil && (count < 0 || count > most) {
			return fmt.Errorf("%s %s returned %d", command, keys[0], count)
		}
		return err
	}
}
