package roundtrips

import (
	"fmt"
	"slices"
)

// Workload is one kind of request. Its functions are called concurrently.
type Workload struct {
	Name string
	// Prepare may be nil. It is called for all requests before the first of them runs, and is not measured.
	Prepare func(*Request) error
	Run     func(*Request) error
}

// Named returns one of Workloads.
func Named(name string) (Workload, error) {
	for _, w := range Workloads() {
		if w.Name == name {
			return w, nil
		}
	}
	return Workload{}, fmt.Errorf("unknown workload %q", name)
}

// Workloads returns the workloads for the Redis protocol.
func Workloads() []Workload {
	return []Workload{
		{Name: "GET", Prepare: setKey, Run: func(r *Request) error { return r.send(expect([]byte(value), "GET", r.Key)) }},
		{Name: "SET", Run: setKey},
		{Name: "INCR", Run: func(r *Request) error { return r.send(incrNew(r.Key)) }},
		{Name: "INCR-hot", Run: func(r *Request) error { return r.send(incrShared("hot")) }},
		{Name: "MGET10", Prepare: setTen, Run: mgetTen},
		{Name: "MSET10", Run: msetTen},
		{Name: "MULTI", Run: func(r *Request) error { return r.multi(incrNew(r.Key+"a"), incrNew(r.Key+"b")) }},
		{Name: "MULTI-tag", Run: func(r *Request) error { return r.multi(incrNew("{"+r.Key+"}a"), incrNew("{"+r.Key+"}b")) }},
		{Name: "MULTI-hot", Run: func(r *Request) error { return r.multi(incrShared("hot-a"), incrShared("hot-b")) }},
		{Name: "WATCH+GET+MULTI", Prepare: setKey, Run: checkAndSet},
		{Name: "sidekiq-enqueue", Run: enqueue},
		{Name: "pipeline-5", Run: mixed(5)},
		{Name: "pipeline-20", Run: mixed(20)},
		{Name: "pipeline-100", Run: mixed(100)},
	}
}

const value = "1"

func set(key string) command        { return expect("OK", "SET", key, value) }
func incrNew(key string) command    { return expect(int64(1), "INCR", key) }
func incrShared(key string) command { return expect(anyInteger{}, "INCR", key) }

// multi sends commands as one transaction.
func (r *Request) multi(commands ...command) error {
	pipeline := []command{expect("OK", "MULTI")}
	var replies []any
	for _, c := range commands {
		pipeline = append(pipeline, expect("QUEUED", c.name, c.args...))
		replies = append(replies, c.reply)
	}
	return r.send(append(pipeline, expect(replies, "EXEC"))...)
}

func setKey(r *Request) error { return r.send(set(r.Key)) }

// setTen avoids MSET, after which an executor would still hold the keys.
func setTen(r *Request) error {
	var pipeline []command
	for _, key := range r.Keys(10) {
		pipeline = append(pipeline, set(key))
	}
	return r.send(pipeline...)
}

func mgetTen(r *Request) error {
	var keys []any
	for _, key := range r.Keys(10) {
		keys = append(keys, key)
	}
	return r.send(expect(slices.Repeat([]any{[]byte(value)}, len(keys)), "MGET", keys...))
}

func msetTen(r *Request) error {
	var pairs []any
	for _, key := range r.Keys(10) {
		pairs = append(pairs, key, value)
	}
	return r.send(expect("OK", "MSET", pairs...))
}

func checkAndSet(r *Request) error {
	if err := r.send(expect("OK", "WATCH", r.Key)); err != nil {
		return err
	}
	if err := r.send(expect([]byte(value), "GET", r.Key)); err != nil {
		return err
	}
	return r.multi(expect("OK", "SET", r.Key, "0"), incrNew(r.Key+"b"))
}

// enqueue registers a queue and pushes a job, as Sidekiq does.
func enqueue(r *Request) error {
	return r.multi(expect(anyInteger{}, "SADD", "queues", "a"), expect(anyInteger{}, "LPUSH", "queue:a", r.Key))
}

// mixed sends the pipeline of a client that multiplexes its callers. Half of the commands are reads.
func mixed(commands int) func(*Request) error {
	return func(r *Request) error {
		var pipeline []command
		for _, key := range r.Keys(commands) {
			get := expect(nil, "GET", key)
			choices := []command{get, get, get, set(key), incrNew(key), expect(int64(1), "HSET", key, "f", value)}
			pipeline = append(pipeline, choices[r.random.IntN(len(choices))])
		}
		return r.send(pipeline...)
	}
}
