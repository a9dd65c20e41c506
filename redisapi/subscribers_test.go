package redisapi

import (
	"fmt"
	"testing"
)

func TestNotifiedDatabasesFollowTheSubscriptions(t *testing.T) {
	t.Parallel()
	var all subscribers
	first, second := new(subscriber), new(subscriber)
	want := func(after string, databases uint) {
		t.Helper()
		if got := all.databases(); got != databases {
			t.Errorf("after %s: got %b, want %b", after, got, databases)
		}
	}
	all.add(channels, "__keyspace@0__:a", first)
	all.add(channels, "__keyspace@0__:a", second)
	all.add(patterns, "__keyevent@2__:*", first)
	all.add(channels, "news", first)
	want("subscribing", 0b101)
	all.remove(channels, "__keyspace@0__:a", first)
	want("one of two has left", 0b101)
	all.remove(channels, "__keyspace@0__:a", second)
	want("both have left", 0b100)
	all.remove(patterns, "__keyevent@2__:*", first)
	want("the pattern has ended", 0)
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
				if all.databases() != 0b11 {
					b.Fatal("the new subscription is not counted")
				}
				all.remove(patterns, "__keyspace@1__:*", who)
			}
		})
	}
}
