package server

import (
	"context"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func TestNodeThatIsMeantToLastMustChooseItsStore(t *testing.T) {
	t.Parallel()
	for name, cfg := range map[string]Config{
		"a name":            {Name: "n1"},
		"a seed":            {Cluster: Cluster{Join: []string{"127.0.0.1:7946"}}},
		"an HTTP port":      {Listen: Listen{HTTP: "127.0.0.1:8080"}},
		"a Redis port":      {Listen: Listen{Redis: "127.0.0.1:6379"}},
		"standard ports":    {Listen: Listen{StandardPorts: true}},
		"no eviction alone": {Name: "n1", Store: Store{Eviction: "noeviction"}},
	} {
		if _, err := New(cfg); err == nil || !strings.Contains(err.Error(), `set Config.Store.URL to "disk:DIR"`) {
			t.Errorf("%s: the error is %v", name, err)
		}
	}
	for name, cfg := range map[string]Config{
		"nothing":        {},
		"random ports":   {Listen: Listen{HTTP: "127.0.0.1:0", Redis: "127.0.0.1:0"}},
		"memory":         {Name: "n1", Store: Store{URL: "memory"}},
		"a capacity":     {Name: "n1", Store: Store{URL: "memory", MaxMemory: 64 << 20}},
		"eviction":       {Name: "n1", Store: Store{Eviction: "allkeys-lru", MaxMemory: 64 << 20}},
		"discarded data": {Name: "n1", Store: Store{Discard: true}},
		"a custom store": {Name: "n1", OpenStore: func(context.Context) (kv.Store, error) { return nil, kv.ErrUnavailable }},
	} {
		if err := cfg.Validate(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestCapacityDoesNotSelectTheMemoryStore(t *testing.T) {
	t.Parallel()
	for _, cfg := range []Config{
		{Store: Store{MaxMemory: 64 << 20}},
		{Name: "n1", Store: Store{MaxMemory: 64 << 20, Eviction: "noeviction"}},
		{Name: "n1", Store: Store{MaxMemory: 64 << 20, URL: "disk:data", Shared: true}},
	} {
		err := cfg.Validate()
		if err == nil || !strings.Contains(err.Error(), "Config.Store.URL memory, or a policy in Config.Store.Eviction") {
			t.Errorf("%+v: the error is %v", cfg.Store, err)
		}
	}
}
