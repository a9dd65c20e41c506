package ringrules

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/store/storekind"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

// clusterOf returns the members s1, s2 and so on, one for each word.
func clusterOf(t *testing.T, replicas int, stores string) (*ring.Ring, *membership.View) {
	t.Helper()
	announced := map[string]membership.NodeMeta{
		"memory":     {Store: uint8(storekind.Memory)},
		"disk":       {Store: uint8(storekind.Disk), Lasts: true},
		"redis":      {Store: uint8(storekind.Redis), Lasts: true},
		"memcached":  {Store: uint8(storekind.Memcached), Lasts: true},
		"custom":     {Store: uint8(storekind.Custom)},
		"durable":    {Store: uint8(storekind.Custom), Lasts: true},
		"old-memory": {},
		"old-disk":   {Lasts: true},
	}
	var storages []uint64
	var nodes []membership.Node
	for i, word := range strings.Fields(stores) {
		storages = append(storages, uint64(i+1))
		if word == "unknown" {
			continue
		}
		name := fmt.Sprint("s", i+1)
		store, down := strings.CutSuffix(word, "-down")
		n := membership.Node{Name: name, Gossip: name + ":7946", Status: membership.Alive, NodeMeta: announced[store]}
		n.Storage = storages[i]
		if down {
			n.Status = membership.Down
		}
		nodes = append(nodes, n)
	}
	record := ringtest.New(t, 1, storages...).Record()
	record.Replicas = replicas
	r, err := ring.New(record)
	if err != nil {
		t.Fatal(err)
	}
	return r, membership.NewView(nodes)
}

func TestWarnsOfMixedStores(t *testing.T) {
	t.Parallel()
	for stores, want := range map[string]string{
		"memory memory memory":  "",
		"memory memory unknown": "",
		"disk redis old-disk":   "",
		"custom custom memory":  "",
		"custom durable disk":   "",
		"durable memory":        "s2 uses the memory store, unlike s1",
		"disk memory custom":    "the store of s3 is unknown",
		"disk disk unknown":     "",
		"disk disk memory":      "s3 uses the memory store, unlike s1 and s2: a power cut would leave 100% of the keys with fewer replicas. While all members are up, stop s3",
		"disk memory":           "with fewer replicas; the cluster would then need `thunderdb recover`",
		"memory memory disk":    "s1 and s2 use the memory store, unlike s3: a power cut could lose recent writes to 100% of the keys;",
		"old-disk old-memory":   "s2 uses the memory store",
		"disk disk memory-down": "s3 uses the memory store",
		"disk memory unknown":   "the store of s3 is unknown",
		"memory disk-down disk": "`--data-dir DIR --join s3:7946`",
		"redis redis memory":    "`--store redis://HOST:PORT --join s1:7946`",
	} {
		w, mixed := membersInMemory(clusterOf(t, 3, stores))
		if mixed != (want != "") || !strings.Contains(w.What+". "+w.Do, want) {
			t.Errorf("%s: got %+v, want %q", stores, w, want)
		}
	}
}

func TestKeysWithoutAPersistentReplicaCountAsLost(t *testing.T) {
	t.Parallel()
	for replicas := 1; replicas <= 3; replicas++ {
		r, view := clusterOf(t, replicas, "disk memory memory memory")
		onDisk := r.Held(r.Index("s1"))
		want := fmt.Sprintf("would lose %d%% of the keys", 100*(r.Partitions()-onDisk)/r.Partitions())
		if replicas == 3 { // With fewer, each write waits for all replicas.
			want += fmt.Sprintf(", and could lose recent writes to another %d%%", 100*onDisk/r.Partitions())
		}
		if w, _ := membersInMemory(r, view); !strings.Contains(w.What, want+";") {
			t.Errorf("%d replicas: got %q, want %q", replicas, w.What, want)
		}
	}
}

func TestRecommendsMemoryOnlyIfAllMembersUseIt(t *testing.T) {
	t.Parallel()
	for stores, want := range map[string]storekind.Kind{
		"memory old-memory":  storekind.Memory,
		"memory unknown":     storekind.Disk,
		"memory memory disk": storekind.Disk,
		"redis":              storekind.Redis,
	} {
		if got := StoreForNewNodes(clusterOf(t, 3, stores)); got != want {
			t.Errorf("%s: got %s, want %s", stores, got, want)
		}
	}
}

func TestExplainsAJoinThatWouldMixMemcached(t *testing.T) {
	t.Parallel()
	for stores, want := range map[string]string{
		"memcached memory":      "Restart it with `--store memcached://HOST:PORT`.",
		"disk memcached":        "Restart it with `--data-dir DIR`.",
		"memcached memcached":   "",
		"memcached old-disk":    "", // It may use Memcached too.
		"memcached memory-down": "",
		"disk redis":            "",
	} {
		_, view := clusterOf(t, 3, stores)
		record := ringtest.New(t, 3, 1).Record()
		record.Cache = strings.HasPrefix(stores, "memcached")
		r, err := ring.New(record)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, w := range CheckStores(r, view) {
			got += w.Do
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", stores, got, want)
		}
	}
}

func TestLogsAnUnchangedRiskOnce(t *testing.T) {
	t.Parallel()
	r, view := clusterOf(t, 3, "disk disk memory")
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var log strings.Builder
		LogMixedStores(ctx, func() *ring.Ring { return r }, func() *membership.View { return view }, hclog.New(&hclog.LoggerOptions{Output: &log}))
		if strings.Count(log.String(), "s3 uses the memory store") != 1 {
			t.Errorf("got %q, want one warning", log.String())
		}
	})
}
