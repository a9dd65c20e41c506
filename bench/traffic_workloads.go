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

// trafficGroup is rows that share their clusters. With one system, each row is compared with its baseline
// on the same cluster. With two, each row runs on both, and the second system is the baseline.
type trafficGroup struct {
	systems []*system
	records []string             // They are stored first. The first of them are never deleted.
	prepare func(*cluster) error // It stores what is not a record, and may be nil.
	rows    []trafficRow
}

type trafficRow struct{ own, baseline workload }

func trafficGroups(program string) []trafficGroup {
	return []trafficGroup{httpTraffic(program), respTraffic(program), singleNodeTraffic(program), ycsbTraffic(program)}
}

func httpTraffic(program string) trafficGroup {
	plain := keys(trafficKeys)
	deleted := prefixed(deletedPrefix, plain)
	huge := hugeValues.keys(trafficKeys / 100)
	anyKey := uniform(plain)
	skewed := zipfian(plain)
	hot := uniform(plain[:hotKeys])

	put := httpPut("", "", http.StatusNoContent)
	putWithTTL := httpPut("?ttl=1h", "", http.StatusNoContent)
	putIfPresent := httpPut("", "If-Match", http.StatusNoContent)
	putIfAbsent := httpPut("", "If-None-Match", http.StatusPreconditionFailed)
	putOrCreate := httpPut("", "", http.StatusNoContent, http.StatusCreated)

	baseline := mix("PUT, uniform", part{1, put, anyKey})
	return trafficGroup{
		systems: []*system{overHTTP(program)},
		records: slices.Concat(plain, deleted, huge),
		rows: []trafficRow{
			{mix("PUT, Zipfian", part{1, put, skewed}), baseline},
			{mix("PUT, 10 keys", part{1, put, hot}), baseline},
			{mix("PUT, one key", part{1, put, uniform(plain[:1])}), baseline},
			{mix("PUT and DELETE, Zipfian", part{1, putOrCreate, zipfian(deleted)}, part{1, httpDelete, zipfian(deleted)}), baseline},
			{mix("PUT, half conditional, Zipfian", part{2, put, skewed}, part{1, putIfPresent, skewed}, part{1, putIfAbsent, skewed}), baseline},
			{mix("PUT, 1 % of 64 KiB", part{99, put, anyKey}, part{1, put, uniform(huge)}), baseline},
			{
				mix("GET and PUT, 10 keys", part{1, client.get, hot}, part{1, put, hot}),
				mix("GET and PUT, uniform", part{1, client.get, anyKey}, part{1, put, anyKey}),
			},
			// This row is last, so that the others find no keys with a TTL.
			{mix("PUT with a TTL, Zipfian", part{1, putWithTTL, skewed}), baseline},
		},
	}
}

func respTraffic(program string) trafficGroup {
	plain := keys(trafficKeys)
	deleted := prefixed(deletedPrefix, plain)
	counters := prefixed(counterPrefix, plain)
	hashes := prefixed(hashPrefix, plain)
	anyKey := uniform(plain)

	set := respSet("OK")
	incr := part{1, respIncr, uniform(counters)}
	hset := part{1, respCount(0, "HSET", "field", "value"), uniform(hashes)}
	del := part{1, respCount(1, "DEL"), uniform(deleted)}
	expire := part{1, respCount(1, "EXPIRE", 3600), uniform(deleted)}

	baseline := mix("SET", part{1, set, anyKey})
	return trafficGroup{
		systems: []*system{onDisk(program)},
		records: slices.Concat(plain, deleted),
		prepare: func(c *cluster) error {
			return c.withRESP(func(conn *respClient) error {
				return conn.pipeline(slices.Concat(
					each(counters, func(key string) args { return args{"INCR", key} }),
					each(hashes, func(key string) args { return args{"HSET", key, "field", "first"} }))...)
			})
		},
		rows: []trafficRow{
			{mix("SET and INCR", part{1, set, anyKey}, incr), baseline},
			{mix("SET, half conditional", part{2, set, anyKey}, part{1, respSet("OK", "XX"), anyKey}, part{1, respSet(nil, "NX"), anyKey}), baseline},
			{mix("SET, DEL, INCR, HSET and EXPIRE", part{1, set, uniform(deleted)}, del, incr, hset, expire), baseline},
		},
	}
}

func singleNodeTraffic(program string) trafficGroup {
	plain := keys(trafficKeys)
	set := respSet("OK")
	return trafficGroup{
		systems: []*system{thunderdb(program, "one node, disk", 1, 1, "--store", "disk:DIR")},
		records: plain,
		rows: []trafficRow{
			{mix("SET, one key, one node", part{1, set, uniform(plain[:1])}), mix("SET, one node", part{1, set, uniform(plain)})},
		},
	}
}

func ycsbTraffic(program string) trafficGroup {
	records := recordValues.keys(trafficKeys)
	skewed := zipfian(records)
	row := func(name string, reads int, write operation) trafficRow {
		w := mix(name, part{reads, client.get, skewed}, part{100 - reads, write, skewed})
		return trafficRow{w, w}
	}
	return trafficGroup{
		systems: []*system{overHTTP(program), etcd()},
		records: records,
		rows:    []trafficRow{row("YCSB A", 50, client.put), row("YCSB B", 95, client.put), row("YCSB F", 50, readThenWrite)},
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

func readThenWrite(to client, ctx context.Context, keys []string) error { //nolint:revive // It is an operation.
	if err := to.get(ctx, keys); err != nil {
		return err
	}
	return to.put(ctx, keys)
}

// httpPut returns a PUT that must get one of the statuses. Unless condition is empty, that header is sent with "*".
func httpPut(query, condition string, statuses ...int) operation {
	return func(to client, _ context.Context, keys []string) error {
		c := to.(*httpClient)
		c.begin(http.MethodPut, "/v1/kv/"+keys[0]+query, valueOf(keys[0]))
		if condition != "" {
			c.request.Header.Set(condition, "*")
		}
		return c.expect(statuses...)
	}
}

func httpDelete(to client, _ context.Context, keys []string) error { //nolint:revive // It is an operation.
	c := to.(*httpClient)
	c.begin(http.MethodDelete, "/v1/kv/"+keys[0], "")
	return c.expect(http.StatusNoContent, http.StatusNotFound)
}

// respSet returns a SET with options, which must get the reply.
func respSet(reply any, options ...any) operation {
	return func(to client, _ context.Context, keys []string) error {
		return expect(reply)(to.(*respClient).Do("SET", append(args{keys[0], valueOf(keys[0])}, options...)...))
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
