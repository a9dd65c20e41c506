package redisapi

import (
	"fmt"
	"testing"
)

func TestNotificationsAreWantedWhileASubscriptionCanMatch(t *testing.T) {
	t.Parallel()
	var all subscribers
	first, second := new(subscriber), new(subscriber)
	want := func(after string, notified bool) {
		t.Helper()
		if got := all.anyNotified(); got != notified {
			t.Errorf("after %s: got %t, want %t", after, got, notified)
		}
	}
	all.add(channels, "news", first)
	all.add(channels, "__keyspace@16__:a", first)
	want("other channels", false)
	all.add(channels, "__keyspace@0__:a", first)
	all.add(channels, "__keyspace@0__:a", second)
	want("subscribing", true)
	all.remove(channels, "__keyspace@0__:a", first)
	want("one of two has left", true)
	all.add(patterns, "__keyevent@2__:*", first)
	all.remove(channels, "__keyspace@0__:a", second)
	want("only the pattern remains", true)
	all.remove(patterns, "__keyevent@2__:*", first)
	want("the pattern has ended", false)
}

// BenchmarkSubscribe should take the same time however many subscriptions exist.
func BenchmarkSubscribe(b *testing.B) {
	for _, existing := range []int{200, 20_000} {
		b.Run(fmt.Sprint(existing), func(b *testing.B) {
			var all subscribers
			who := new(subscriber)
			for i := range existing {
				all.add(channels, fmt.Sprint("__keyspace@0__:job:", i), who)
			}
			for b.Loop() {
				all.add(patterns, "__keyspace@1__:*", who)
				if !all.anyNotified() {
					b.Fatal("the subscriptions are not counted")
				}
				all.remove(patterns, "__keyspace@1__:*", who)
			}
		})
	}
}
