package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// The data that heavy clients read. It takes about a quarter of a memory store.
const (
	longElements, wideElements = 800_000, 5000 // of the lists "long" and "wide"
	memberCount                = 50_000        // of "hash", "set", "set2", "zset" and "zset2"; the second ones share half
	streamEntries              = 2000
	stringCount, stringBytes   = 4, 1_000_000 // "string0" and so on, filled with 'v'
	hllCount                   = 100
)

func numbered(format string, from, to int) (all []string) {
	for i := from; i < to; i++ {
		all = append(all, fmt.Sprintf(format, i))
	}
	return all
}

// elementsOf returns the elements, members or fields with the given numbers. They sort like their numbers.
func elementsOf(from, to int) []string { return numbered("1%09d", from, to) }

// paired returns each element twice, as a field and its value, or as a score and its member.
func paired(elements []string) (all []string) {
	for _, e := range elements {
		all = append(all, e, e)
	}
	return all
}

func filler(size int) string { return strings.Repeat("v", size) }

func (r *heavyRun) fill() {
	var all []question
	add := func(command, key string, args []string, atOnce int) {
		for part := range slices.Chunk(args, atOnce) {
			all = append(all, ask(anyInteger, command, key, part))
		}
	}
	add("RPUSH", "long", elementsOf(0, longElements), 40_000)
	add("RPUSH", "wide", slices.Repeat([]string{filler(1000)}, wideElements), 200)
	add("HSET", "hash", paired(elementsOf(0, memberCount)), 10_000)
	for suffix, from := range map[string]int{"": 0, "2": memberCount / 2} {
		add("SADD", "set"+suffix, elementsOf(from, from+memberCount), 10_000)
		add("ZADD", "zset"+suffix, paired(elementsOf(from, from+memberCount)), 10_000)
	}
	const addEntries = `for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], (i-1)..'-1', 'f', ARGV[2]) end return redis.call('XLEN', KEYS[1])`
	all = append(all, ask(digestOf(streamEntries), "EVAL", addEntries, 1, "stream", streamEntries, filler(1000)))
	for _, key := range numbered("string%d", 0, stringCount) {
		all = append(all, ask(digestOf("OK"), "SET", key, filler(stringBytes)))
	}
	for _, size := range []int{500, 4000} {
		all = append(all, ask(digestOf("OK"), "SET", fmt.Sprint("text", size), filler(size)))
	}
	for _, key := range numbered("hll%d", 0, hllCount) {
		add("PFADD", key, elementsOf(0, 2000), 2000)
	}
	if err := converse(r.ctx, r.nodes[0], all...); err != nil {
		r.t.Fatalf("store the data: %v", err)
	}
}

// heavyKinds returns all kinds of heavy clients by name.
func heavyKinds() map[string]func(*heavyJob) {
	reads, kinds := heavyReads(), map[string]func(*heavyJob){}
	for name, read := range reads {
		kinds[name] = func(j *heavyJob) { j.pipeline(j.between(1, 4), read(j)) }
	}
	for _, more := range []map[string]func(*heavyJob){heavyBatches(reads), heavyWrites(), heavyScripts(), heavyHTTP(reads), heavyListeners()} {
		maps.Copy(kinds, more)
	}
	return kinds
}

func readWide() question {
	return ask(digestOf(filler(1000)).times(wideElements), "LRANGE", "wide", 0, -1)
}

type heavyRead func(*heavyJob) question

// heavyReads returns commands that store nothing, and have large replies or take long.
func heavyReads() map[string]heavyRead {
	oneOf := func(questions ...question) heavyRead {
		return func(j *heavyJob) question { return questions[j.dice.IntN(len(questions))] }
	}
	long, members, value := digestOf(elementsOf(0, longElements)), digestOf(elementsOf(0, memberCount)), digestOf(filler(stringBytes))
	union, common := digestOf(elementsOf(0, memberCount*3/2)), digestOf(elementsOf(memberCount/2, memberCount))
	entries := digestOf(numbered("%d-1", 0, streamEntries)).plus(digestOf("f", filler(1000)).times(streamEntries))
	random := func(command, key string) heavyRead {
		return func(j *heavyJob) question {
			count := []int{100_000, 1_000_000, 3_000_000, 2_000_000_000}[j.dice.IntN(4)]
			return ask(digest{count: count, bytes: 10 * count}, command, key, -count)
		}
	}
	return map[string]heavyRead{
		"string": func(j *heavyJob) question {
			times := j.between(2, 30)
			return ask(value.times(times*stringCount), "MGET", slices.Repeat(numbered("string%d", 0, stringCount), times))
		},
		"string-lcs": oneOf(
			ask(digestOf(stringBytes), "LCS", "string0", "string1", "LEN"),
			ask(digestOf(filler(500)), "LCS", "text500", "text4000"), ask(digestOf(filler(4000)), "LCS", "text4000", "text4000")),
		"bitmap": oneOf(
			ask(digestOf(5*stringBytes), "BITCOUNT", "string0"),
			ask(digestOf(int('v')).times(50_000), "BITFIELD_RO", "string1", slices.Repeat([]string{"GET", "u8", "#999999"}, 50_000))),
		"list-long":   oneOf(ask(long, "LRANGE", "long", 0, -1)),
		"list-wide":   oneOf(readWide()),
		"list-search": oneOf(ask(digestOf(longElements-1), "LPOS", "long", elementsOf(longElements-1, longElements))),
		"hash":        oneOf(ask(members.times(2), "HGETALL", "hash"), ask(members, "HMGET", "hash", elementsOf(0, memberCount))),
		"set":         oneOf(ask(members, "SMEMBERS", "set")),
		"set-algebra": oneOf(
			ask(union, "SUNION", slices.Repeat([]string{"set", "set2"}, 10)), ask(common, "SINTER", "set", "set2"),
			ask(digestOf(elementsOf(0, memberCount/2)), "SDIFF", "set", "set2")),
		"zset": oneOf(ask(members.times(2), "ZRANGE", "zset", 0, -1, "WITHSCORES"), ask(members, "ZREVRANGEBYSCORE", "zset", "+inf", "-inf")),
		"zset-algebra": oneOf(
			ask(union.times(2), "ZUNION", 20, slices.Repeat([]string{"zset", "zset2"}, 10), "AGGREGATE", "MAX", "WITHSCORES"),
			ask(common, "ZINTER", 3, "zset", "zset2", "set")),
		"stream": oneOf(ask(entries, "XRANGE", "stream", "-", "+"), ask(entries.plus(digestOf("stream")), "XREAD", "STREAMS", "stream", 0)),
		"hll":    oneOf(ask(digest{count: 1, bytes: 4}, "PFCOUNT", slices.Repeat(numbered("hll%d", 0, hllCount), 20))),
		"sort": oneOf(
			ask(long, "SORT_RO", "long", "DESC"), ask(members, "SORT_RO", "set", "ALPHA", "BY", "missing*"),
			ask(members.times(10), "SORT_RO", "zset", slices.Repeat([]string{"GET", "#"}, 10))),
		"random-set": random("SRANDMEMBER", "set"), "random-hash": random("HRANDFIELD", "hash"), "random-zset": random("ZRANDMEMBER", "zset"),
		"dump": oneOf(ask(digest{count: 1}, "DUMP", "long"), ask(digest{count: 1}, "DUMP", "wide"), ask(digest{count: 1}, "DUMP", "zset")),
	}
}

func (j *heavyJob) pick(reads map[string]heavyRead, names ...string) question {
	return reads[names[j.dice.IntN(len(names))]](j)
}

// heavyBatches returns the kinds that send many commands, or use many connections.
func heavyBatches(reads map[string]heavyRead) map[string]func(*heavyJob) {
	several := func(j *heavyJob) (all []question) {
		for range j.between(4, 16) {
			all = append(all, j.pick(reads, "list-wide", "hash", "set", "zset", "stream"))
		}
		return all
	}
	return map[string]func(*heavyJob){
		"crowd":            func(j *heavyJob) { j.pipeline(j.between(50, 100), j.pick(reads, "list-wide", "stream")) },
		"pipeline-replies": func(j *heavyJob) { j.pipeline(2, several(j)...) },
		"multi-replies":    func(j *heavyJob) { j.pipeline(2, inMulti(several(j)...)...) },
		"pipeline-arguments": func(j *heavyJob) {
			j.pipeline(3, slices.Repeat([]question{ask(digestOf(0), "SISMEMBER", "set", filler(stringBytes))}, j.between(20, 100))...)
		},
		"multi-arguments": func(j *heavyJob) {
			j.pipeline(3, inMulti(slices.Repeat([]question{ask(digestOf(0), "HEXISTS", "hash", filler(stringBytes))}, j.between(10, 60))...)...)
		},
		"multi-keys": func(j *heavyJob) {
			var all []question
			for keys := range slices.Chunk(numbered(j.key+":%0100d", 0, j.between(20_000, 120_000)), 1000) {
				all = append(all, ask(digestOf(0), "EXISTS", keys))
			}
			j.pipeline(1, inMulti(all...)...)
		},
		"watch": func(j *heavyJob) {
			var all []question
			for keys := range slices.Chunk(numbered(j.key+":%01000d", 0, j.between(50_000, 200_000)), 1000) {
				all = append(all, ask(digestOf("OK"), "WATCH", keys))
			}
			j.pipeline(1, all...)
		},
		"unread": func(j *heavyJob) {
			all := several(j)
			j.neglect(j.between(10, 40), ":6379", func(conn net.Conn) { writeCommands(conn, all) })
		},
		"blocked": wakeBlockedReaders,
	}
}

func wakeBlockedReaders(j *heavyJob) {
	entry := []string{"1-1", "f", filler(stringBytes)}
	writer := j.anyNode()
	var writing sync.WaitGroup
	writing.Go(func() {
		pause(j.ctx, time.Second) // a reader that is late gets the entry too
		j.insist(j.ctx, writer, ask(digestOf("1-1"), "XADD", j.key, entry))
	})
	j.pipeline(j.between(150, 300), ask(digestOf(j.key, entry), "XREAD", "BLOCK", 0, "STREAMS", j.key, 0))
	writing.Wait()
	j.insist(j.ctx, writer, ask(digestOf(1), "DEL", j.key))
}

// heavyWrites returns the kinds that store much, and delete it again.
func heavyWrites() map[string]func(*heavyJob) {
	storing := func(choose func(*heavyJob) []question) func(*heavyJob) {
		return func(j *heavyJob) {
			questions := choose(j)
			j.store(func() { j.pipeline(1, questions[j.dice.IntN(len(questions))]) }, j.key)
		}
	}
	return map[string]func(*heavyJob){
		"write-arguments": storing(func(j *heavyJob) []question {
			values := min(j.maxWrite>>20, 15)
			return []question{
				ask(digestOf(values), "RPUSH", j.key, slices.Repeat([]string{filler(stringBytes)}, values)),
				ask(digestOf(2*memberCount), "ZADD", j.key, paired(elementsOf(0, 2*memberCount))),
			}
		}),
		"write-derived": storing(func(j *heavyJob) []question {
			return []question{
				ask(digestOf(stringBytes), "BITOP", "OR", j.key, slices.Repeat(numbered("string%d", 0, stringCount), 50)),
				ask(digestOf("OK"), "PFMERGE", j.key, numbered("hll%d", 0, hllCount)),
				ask(digestOf(memberCount*3/2), "SUNIONSTORE", j.key, "set", "set2"),
				ask(digestOf(memberCount*3/2), "ZUNIONSTORE", j.key, 2, "zset", "zset2"),
				ask(digestOf(wideElements), "SORT", "wide", "ALPHA", "STORE", j.key),
			}
		}),
		"write-copy": storing(func(j *heavyJob) (all []question) {
			for _, key := range []string{"long", "wide", "zset", "stream"} {
				all = append(all, ask(digestOf(1), "COPY", key, j.key))
			}
			return all
		}),
		"write-copy-large": copyLargeValues,
		"write-restore":    restoreDump,
		"write-script": storing(func(j *heavyJob) []question {
			const script = `local v = string.rep('v', 1e5) for i = 1, ARGV[1] do redis.call('RPUSH', KEYS[1], v) end return redis.call('LLEN', KEYS[1])`
			count := j.between(j.maxWrite/2, j.maxWrite) / 1e5
			return []question{ask(digestOf(count), "EVAL", script, 1, j.key, count), ask(digestOf(count), "EVAL", script, 2, j.key, j.key+"b", count)}
		}),
		"write-multi": func(j *heavyJob) {
			keys := numbered(j.key+":%d", 0, j.between(2000, 5000))
			value := filler(j.maxWrite / j.between(2, 10) / len(keys))
			var all []question
			for _, key := range keys {
				all = append(all, ask(digestOf("OK"), "SET", key, value))
			}
			j.store(func() { j.pipeline(1, inMulti(all...)...) }, keys...)
		},
	}
}

// copyLargeValues has many clients copy values of the largest size that the nodes accept.
func copyLargeValues(j *heavyJob) {
	n, began := j.anyNode(), time.Now()
	c := redis.NewClient(&redis.Options{Addr: n.ip + ":6379", MaxRetries: -1, ReadTimeout: heavyPatience})
	defer c.Close()
	info := c.InfoMap(j.ctx)
	if err := info.Err(); err != nil {
		j.count(n, "INFO", began, errorReply(err.Error()))
		return
	}
	var size int
	for _, section := range info.Val() {
		fmt.Sscan(section["max_value_bytes"], &size)
	}
	if size < stringBytes {
		j.t.Errorf("%s: INFO reports a value limit of %d bytes", j.kind, size)
		return
	}
	count := max(1, min(6, j.maxWrite/size/2))
	sources, targets := numbered(j.key+":source%d", 0, count), numbered(j.key+":target%d", 0, count)
	var copies []question
	for i := range 12 {
		copies = append(copies, ask(digestOf(1), "COPY", sources[i%count], targets[i%count], "REPLACE"))
	}
	j.store(func() {
		for _, key := range sources {
			j.insist(j.ctx, n, ask(digestOf("OK"), "SET", key, filler(size)))
		}
		j.pipeline(12, copies...)
	}, slices.Concat(sources, targets)...)
}

func restoreDump(j *heavyJob) {
	n, began, source := j.anyNode(), time.Now(), []string{"long", "wide", "hash", "zset"}[j.dice.IntN(4)]
	c := redis.NewClient(&redis.Options{Addr: n.ip + ":6379", MaxRetries: -1, ReadTimeout: heavyPatience})
	defer c.Close()
	payload, err := c.Dump(j.ctx, source).Result()
	if err != nil {
		j.count(n, "DUMP "+source, began, errorReply(err.Error()))
		return
	}
	j.store(func() { j.pipeline(1, ask(digestOf("OK"), "RESTORE", j.key, 0, payload)) }, j.key)
}

// heavyScripts returns scripts that never finish, with zero, one and several declared keys.
func heavyScripts() map[string]func(*heavyJob) {
	kinds := map[string]func(*heavyJob){}
	for name, script := range map[string]string{
		"endless":    `while true do end`,
		"allocating": `local t = {} while true do t[#t+1] = string.rep(#t % 10, 10000) end`,
		"reading":    `local t = {} while true do t[#t+1] = redis.call('LRANGE', 'wide', 0, -1) end`,
		"writing":    `local v = string.rep('v', 1e5) while true do redis.call('RPUSH', ARGV[1], v) end`,
	} {
		for _, keys := range []int{0, 1, 3} {
			kinds[fmt.Sprint("script-", name, "-", keys)] = func(j *heavyJob) {
				declared := numbered(j.key+":%d", 0, keys)
				j.pipeline(j.between(1, 4), ask(noReply, "EVAL", script, keys, declared, j.key+":0"))
				j.insist(j.ctx, j.anyNode(), ask(digestOf(0), "EXISTS", j.key+":0"))
			}
		}
	}
	return kinds
}

func heavyHTTP(reads map[string]heavyRead) map[string]func(*heavyJob) {
	command := func(j *heavyJob, q question) {
		body, _ := json.Marshal(q.args) // of strings
		if q.want.sum != 0 {
			q.want = q.want.plus(digestOf("result"))
		} else if q.want != noReply {
			q.want.count, q.want.bytes = q.want.count+1, q.want.bytes+len("result")
		}
		j.request(j.between(1, 6), http.MethodPost, "/v1/command", string(body), q.want, readJSON(""))
	}
	txn := func(ops []string) string { return `{"then":[` + strings.Join(ops, ",") + `]}` }
	return map[string]func(*heavyJob){
		"http-kv": func(j *heavyJob) {
			j.request(j.between(50, 200), http.MethodGet, "/v1/kv/string0", "", digestOf(filler(stringBytes)), readWhole)
		},
		"http-kv-collection": func(j *heavyJob) {
			// Each list is larger than a value may be.
			j.request(j.between(4, 12), http.MethodGet, "/v1/kv/"+[]string{"long", "wide"}[j.dice.IntN(2)], "", noReply, readWhole)
			// The hash is above the value limit of the memory store, and within that of the disk store.
			want := noReply
			if j.onDisk {
				want = digestOf(elementsOf(0, memberCount)).times(2)
			}
			j.request(j.between(4, 12), http.MethodGet, "/v1/kv/hash", "", want, readJSON(""))
		},
		"http-kv-write": func(j *heavyJob) {
			j.store(func() {
				j.request(j.between(20, 60), http.MethodPut, "/v1/kv/"+j.key, filler(stringBytes), digestOf(""), readWhole)
			}, j.key)
		},
		"http-command": func(j *heavyJob) {
			command(j, j.pick(reads, "string", "list-long", "list-wide", "hash", "set-algebra", "sort", "random-set"))
		},
		"http-script": func(j *heavyJob) {
			command(j, ask(noReply, "EVAL", `local t = {} while true do t[#t+1] = {#t} end`, j.between(0, 2), j.key, j.key+"b"))
		},
		"http-txn": func(j *heavyJob) {
			gets := slices.Repeat(numbered(`{"op":"get","key":"string%d"}`, 0, stringCount), 1<<j.dice.IntN(5))[3:]
			j.request(j.between(4, 12), http.MethodPost, "/v1/txn", txn(gets), digestOf(filler(stringBytes)).times(len(gets)), readJSON("value"))
		},
		"http-txn-write": func(j *heavyJob) {
			count := j.between(2000, 5000)
			body := txn(numbered(`{"op":"put","key":"`+j.key+`:%d","value":"`+filler(1000)+`"}`, 0, count))
			j.store(func() { j.request(1, http.MethodPost, "/v1/txn", body, digestOf(201).times(count), readJSON("status")) }, numbered(j.key+":%d", 0, count)...)
		},
		"http-unread": func(j *heavyJob) {
			const body = `["LRANGE","wide",0,-1]`
			requests := fmt.Sprintf("GET /v1/kv/string0 HTTP/1.1\r\nHost: localhost\r\n\r\nPOST /v1/command HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
			j.neglect(j.between(10, 40), ":8080", func(conn net.Conn) { io.WriteString(conn, strings.Repeat(requests, 4)) })
		},
	}
}
