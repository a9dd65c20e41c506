package server

import (
	"strings"
	"testing"
)

// What is wrong with a configuration is said before anything is opened, by the field.
func TestBadConfigs(t *testing.T) {
	t.Parallel()
	if err := (Config{}).Validate(); err != nil {
		t.Errorf("the zero Config: %v", err)
	}
	everywhere := Listen{HTTP: ":0", Gossip: "0.0.0.0:0", Peer: "[::]:0"}
	for _, cfg := range []Config{{Listen: everywhere, Insecure: true}, {Listen: everywhere, Token: "0123456789abcdef"}, {Listen: Listen{HTTP: "localhost:0", Peer: "[::1]:0"}}} {
		if err := cfg.Validate(); err != nil {
			t.Errorf("%+v: %v", cfg, err)
		}
	}
	for says, cfg := range map[string]Config{
		"Config.Name: ": {Name: "a/b"},
		`Config.Deployment "swarm": want compose`:  {Deployment: "swarm"},
		"Config.Token: want at least 16":           {Token: "short"},
		"Config.Token: the token has leading":      {Token: "0123456789abcdef\n"},
		"Config.Tokens needs Config.Token":         {Tokens: "clients"},
		"Config.TLS.CA, Config.TLS.Cert and":       {TLS: TLS{Optional: true}},
		"needs Config.Token, too":                  {TLS: TLS{CA: "ca", Cert: "cert", Key: "key"}},
		`Config.Listen.HTTP "nowhere": `:           {Listen: Listen{HTTP: "nowhere"}},
		"Config.Listen.HTTP :0: without ":          {Listen: Listen{HTTP: ":0"}},
		"Config.Listen.Gossip 0.0.0.0:0: without":  {Listen: Listen{Gossip: "0.0.0.0:0"}},
		"Config.Listen.Peer 192.0.2.1:0: without":  {Listen: Listen{Peer: "192.0.2.1:0"}},
		`Config.Cluster.Join ":1": no host`:        {Cluster: Cluster{Join: []string{":1"}}},
		"Config.Cluster.Weight -1: ":               {Cluster: Cluster{Weight: -1}},
		"Config.Cluster.Replicas 8: want 1 to 7":   {Cluster: Cluster{Replicas: 8}},
		"it needs Config.Cluster.Join":             {Cluster: Cluster{Replace: []string{"n1"}}},
		"Config.Store.URL tape:x: want memory":     {Store: Store{URL: "tape:x"}},
		"Config.Store.NoSync is for":               {Store: Store{NoSync: true}},
		"Config.Store.MaxMemory is for":            {Store: Store{URL: "disk:x", MaxMemory: 1 << 20}},
		"Config.Store.MaxMemory 1.0 TiB: ":         {Store: Store{URL: storeMemory, MaxMemory: 1 << 40}, Limits: Limits{Memory: 1 << 30}},
		"Config.Limits.Value 65 MiB: want at most": {Limits: Limits{Value: 65 << 20}},
		"sizes must not be negative":               {Limits: Limits{Transfer: -1}},
	} {
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%v, want %s", err, says)
		}
		if cfg.Limits.Transfer < 0 {
			continue // flags cannot be negative
		}
		cfg.FlagNames = true
		if err := cfg.Validate(); err == nil || strings.Contains(err.Error(), "Config.") || !strings.Contains(err.Error(), "--") {
			t.Errorf("with FlagNames: %v, want flags instead of fields", err)
		}
	}
}
