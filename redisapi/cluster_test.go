package redisapi

import (
	"context"
	"crypto/sha256"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/internal/redis/discovery"
	"github.com/thunderdb/thunderdb/internal/redis/roster"
)

func TestClusterCommandsNeedClusterMode(t *testing.T) {
	t.Parallel()
	theirs := dialRaw(t, "tcp", redisServer(t))
	ours := dialRaw(t, "tcp", start(t, newFake(t), Config{}))
	for _, args := range [][]string{{"CLUSTER", "SLOTS"}, {"CLUSTER", "KEYSLOT", "k"}, {"READONLY"}, {"ASKING"}, {"INFO", "cluster"}} {
		if want, got := theirs.do(t, args...), ours.do(t, args...); got != want {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
}

func TestClusterModeWithoutMastersReportsThatItIsDown(t *testing.T) {
	t.Parallel()
	expectReplies(t, dialRaw(t, "tcp", start(t, newFake(t), Config{Cluster: true})), [][2]string{
		{"CLUSTER SLOTS", `-CLUSTERDOWN .*`},
		{"CLUSTER INFO", `.*~cluster_state:fail~.*`},
		{"CLUSTER KEYSLOT 123456789", `:12739~`}, // the check value of the CRC
		{"CLUSTER KEYSLOT a{123456789}{b}", `:12739~`},
		{"CLUSTER KEYSLOT foo{}{bar}", `:8363~`},
		{"HELLO 2", `.*~mode~\$7~cluster~.*`},
		{"INFO", `.*~redis_mode:cluster~.*~cluster_enabled:1~.*`},
		{"READONLY", `\+OK~`},
		{"COMMAND INFO spublish", `.*\+pubsub~:1~:1~:1~.*`},
	}...)
}

// listingPeers are nodes that confirm that they answer the listings of any client.
type listingPeers struct{ discovery.Peers }

func (listingPeers) CountAt(context.Context, string, roster.Query) (int, bool) { return 1, true }

func TestForbiddenListingFailsEvenIfAnotherMasterAnswersIt(t *testing.T) {
	t.Parallel()
	const token = "fedcba9876543210fedcba9876543210"
	var clients httpapi.Clients
	if err := clients.Set(fmt.Appendf(nil, "app sha256:%x read write prefix=app/", sha256.Sum256([]byte(token)))); err != nil {
		t.Fatal(err)
	}
	s := New(Config{Cluster: true, Accepts: func(string) bool { return false }, Clients: &clients}, newFake(t), hclog.NewNullLogger())
	view := discovery.View{
		Self:    "n1",
		Masters: make([]discovery.Master, 1),
		Nodes:   []discovery.Node{{Name: "n0", Addr: "n0:1", Serving: true}, {Name: "n1", Addr: "n1:1", Serving: true}},
	}
	s.slots = discovery.NewSlotDirectory(discovery.SlotConfig{
		View:      func(context.Context) discovery.View { return view },
		Peers:     listingPeers{s.service.Roster},
		Connected: s.connectedApplications,
	})
	expectReplies(t, dialRaw(t, "tcp", serve(t, s)), [][2]string{
		{"AUTH " + token, `\+OK~`},
		{"SET app/a 1", `\+OK~`},
		{"CLUSTER SLOTS", `\*2~.*`},
		{"KEYS app/*", `\*0~`}, // n0 returns the key.
		{"KEYS *", `-NOPERM .*`},
		{"SCAN 0", `-NOPERM .*`},
		{"DBSIZE", `-NOPERM .*`},
	}...)
}

func TestReloadPromptsAreLimited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		// count sends a command every 50 ms for 10 s.
		count := func(lost time.Time, expected func(i int) bool) (prompts int) {
			var p reloadPrompt
			for i := range 200 {
				if p.due(expected(i), lost) {
					p.last = time.Now()
					prompts++
				}
				time.Sleep(50 * time.Millisecond) // of the bubble's clock
			}
			return prompts
		}
		always := func(int) bool { return true }
		for age, want := range map[time.Duration]int{0: 9, mapsAgreeAfter: 1, reloadWindow: 0} {
			if got := count(time.Now().Add(-age), always); got != want {
				t.Errorf("from %v after a loss: %d prompts, want %d", age, got, want)
			}
		}
		if got := count(time.Now(), func(i int) bool { return i%10 != 0 }); got != 0 {
			t.Errorf("a client that ignores slots got %d prompts", got)
		}
	})
}
