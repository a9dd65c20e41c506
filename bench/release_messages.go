package main

import (
	"context"
	"fmt"
)

// messageWorkloads are transactions with and without a Pub/Sub message, at the executor and at a key's coordinator.
func messageWorkloads() (all []workload) {
	const set = "redis.call('set', KEYS[1], ARGV[1]) "
	kinds := []struct {
		name     string
		commands func(key string) []args
	}{
		{"MULTI with PUBLISH", func(key string) []args {
			return inMulti([]args{{"SET", key, valueOf(key)}, {"PUBLISH", "changes", key}})
		}},
		{"script with PUBLISH", func(key string) []args {
			return []args{{"EVAL", set + "redis.call('publish', 'changes', KEYS[1]) return 1", "1", key, valueOf(key)}}
		}},
		{"script without", func(key string) []args {
			return []args{{"EVAL", set + "return 1", "1", key, valueOf(key)}}
		}},
	}
	for _, kind := range kinds {
		do := func(c client, _ context.Context, keys []string) error {
			return c.(*respClient).pipeline(kind.commands(keys[0])...)
		}
		for _, clients := range []int{1, connections} {
			all = append(all, workload{name: fmt.Sprintf("%s, %d at once", kind.name, clients), do: do, clients: clients, depth: 1})
		}
	}
	return all
}
