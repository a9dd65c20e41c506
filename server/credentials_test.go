package server

import (
	"strings"
	"testing"
)

func TestAddressesWithCredentialsAreRefusedWithoutShowingThem(t *testing.T) {
	t.Parallel()
	for _, addr := range []string{"http://ada:hunter2@127.0.0.1:1", "hunter2@127.0.0.1:1", "hunter2@127.0.0.1", "redis://127.0.0.1:1?password=hunter2"} {
		for field, cfg := range map[string]Config{
			"Store.URL":              {Store: Store{URL: addr}},
			"Cluster.Join":           {Cluster: Cluster{Join: []string{addr, ""}}},
			"Listen.HTTP":            {Listen: Listen{HTTP: addr}},
			"Listen.Advertise":       {Listen: Listen{Advertise: addr}},
			"Listen.HTTPAdvertise":   {Listen: Listen{HTTPAdvertise: addr}},
			"Listen.AllowHost":       {Listen: Listen{AllowHost: []string{addr, ""}}},
			"Sentinel.Advertise":     {Sentinel: Sentinel{Advertise: addr}},
			"Sentinel.PortAdvertise": {Sentinel: Sentinel{PortAdvertise: addr}},
		} {
			err := cfg.Validate()
			if err == nil || strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), field) {
				t.Errorf("%s %s: got %v, want an error with the field and without the password", field, addr, err)
			}
		}
	}
}

func TestOneSeedWithCredentialsDoesNotKeepANodeFromStarting(t *testing.T) {
	t.Parallel()
	cfg, err := Config{Store: Store{URL: storeMemory}, Cluster: Cluster{Join: []string{"127.0.0.1:1", "hunter2@127.0.0.1:1"}}}.withDefaults()
	if got, want := strings.Join(cfg.Cluster.Join, ","), "127.0.0.1:1,***@127.0.0.1:1"; err != nil || got != want {
		t.Errorf("the seeds are %q (%v), want %q", got, err, want)
	}
}
