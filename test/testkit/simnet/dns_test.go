package simnet

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

var twoAddrs = []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")}

func TestResolverCachesAnswersAndAbsence(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		n.SetResolver("stale", Resolver{TTL: time.Minute})
		want := func(host string, want []netip.Addr) {
			t.Helper()
			got, err := n.Host(host).Lookup(t.Context(), "db")
			failure, _ := errors.AsType[*net.DNSError](err)
			notFound := failure != nil && failure.IsNotFound
			if !slices.Equal(got, want) || notFound != (want == nil) {
				t.Errorf("%s got %v, %v; want %v", host, got, err, want)
			}
		}
		want("stale", nil)
		n.SetRecords("db", twoAddrs...)
		want("fresh", twoAddrs)
		want("stale", nil)
		time.Sleep(time.Minute)
		want("stale", twoAddrs)
		n.SetRecords("db")
		want("fresh", nil)
		want("stale", twoAddrs)
	})
}

func TestSlowResolverAnswersLateOrTimesOut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		n.SetRecords("db", twoAddrs...)
		n.SetResolver("a", Resolver{Delay: time.Minute})
		h := n.Host("a")
		began := time.Now()
		if got, err := h.Lookup(t.Context(), "10.0.0.9"); len(got) != 1 || time.Since(began) != 0 {
			t.Errorf("an address resolves to %v, %v after %v", got, err, time.Since(began))
		}
		if got, err := h.Lookup(t.Context(), "db"); len(got) != 2 || time.Since(began) != time.Minute {
			t.Errorf("a name resolves to %v, %v after %v", got, err, time.Since(began))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := h.Lookup(ctx, "db"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("with a short deadline: %v", err)
		}
	})
}

func TestResolverOmitsAddresses(t *testing.T) {
	t.Parallel()
	n := New(1)
	n.SetRecords("db", twoAddrs...)
	n.SetResolver("a", Resolver{Omit: 0.5})
	h := n.Host("a")
	var answersBySize [3]int
	for range 100 {
		got, _ := h.Lookup(t.Context(), "db")
		answersBySize[len(got)]++
	}
	if slices.Contains(answersBySize[:], 0) {
		t.Errorf("the numbers of answers with 0, 1 and 2 addresses are %v", answersBySize)
	}
}
