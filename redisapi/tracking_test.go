package redisapi

import (
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/watch/tracking"
)

func TestTrackingOptionsAreThoseOfRedis(t *testing.T) {
	t.Parallel()
	redisAddr, addr := redisServer(t), start(t, newFake(t), Config{})
	for _, session := range []string{
		"GETREDIR;CACHING YES;TRACKING maybe;TRACKING ON what;TRACKING ON PREFIX;TRACKING ON PREFIX a;TRACKING OFF",
		"TRACKING ON REDIRECT x;TRACKING ON REDIRECT 0;TRACKING ON OPTIN OPTOUT;TRACKING ON BCAST OPTIN",
		"TRACKING ON;GETREDIR;CACHING YES;CACHING NO;TRACKING ON BCAST;TRACKING ON NOLOOP;TRACKING ON OPTIN;TRACKING OFF;GETREDIR",
		"TRACKING ON OPTIN;CACHING NO;CACHING what;CACHING yes;TRACKING ON OPTOUT",
		"TRACKING ON OPTOUT NOLOOP;CACHING YES;CACHING NO;TRACKING ON OPTIN",
		"TRACKING ON BCAST;TRACKING ON BCAST;TRACKING ON;TRACKING ON BCAST PREFIX a",
		"TRACKING ON BCAST PREFIX foo PREFIX f;TRACKING ON BCAST PREFIX foo PREFIX bar;TRACKING ON BCAST PREFIX ba;TRACKING ON BCAST PREFIX c",
	} {
		theirs, ours := dialRaw(t, "tcp", redisAddr), dialRaw(t, "tcp", addr)
		for line := range strings.SplitSeq(strings.ReplaceAll(session+";", ";", ";TRACKINGINFO;")+"GETREDIR", ";") {
			args := strings.Fields("CLIENT " + line)
			if want, got := theirs.do(t, args...), ours.do(t, args...); got != want {
				t.Errorf("%s, in %q: got %q, want %q", line, session, got, want)
			}
		}
	}
}

// A version identifies a write only together with its key.
func TestNoLoopReportsAnotherKeyWithTheSameVersion(t *testing.T) {
	t.Parallel()
	own := &subscriber{c: &conn{s: New(Config{}, newFake(t), hclog.NewNullLogger()), grant: auth.Cluster}, resp3: true}
	c := &tracked{trackingMode: trackingMode{noLoop: true}, to: &invalidations{own: own, noLoop: true}}
	written := kv.Entry{Key: []byte("mine"), Version: kv.Version{Time: 1, Node: 1}}
	c.wrote([]kv.Op{{Verb: kv.Put, Entry: written}}, []node.Reply{{Result: kv.Result{Entry: written}}})
	c.to.Invalidate(tracking.Change{Key: "mine", Version: written.Version}, tracking.Change{Key: "theirs", Version: written.Version})
	if got := string(own.queue.text); !strings.Contains(got, "theirs") || strings.Contains(got, "mine") {
		t.Errorf("queued invalidations = %q, want the key theirs but not mine", got)
	}
}
