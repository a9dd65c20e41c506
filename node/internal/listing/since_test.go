package listing

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/changes"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

func TestFilterByTime(t *testing.T) {
	t.Parallel()
	const now, partitions = 9, 4096
	type asked struct {
		since uint64
		hint  string
		until int
	}
	hint := func(at int64) string { return string(changes.VolatileHint(kv.Reading(at))) }
	for name, c := range map[string]struct {
		req  Request
		from string
		want asked
	}{
		"all keys":          {Request{}, "pq", asked{0, "", partitions}},
		"changes":           {Request{Since: 5}, "p", asked{kv.Reading(5), "", partitions}},
		"after a full page": {Request{Since: 5}, "pq", asked{kv.Reading(5), "", maxLead}},
		"sorted":            {Request{Since: 5, Order: peer.ByKey}, "pq", asked{kv.Reading(5), "", partitions}},
		"initial state":     {Request{Expiring: true}, "", asked{0, "", partitions}},
		"resumed watch":     {Request{Since: 5, Expiring: true}, "", asked{0, hint(5), partitions}},
		"new watch":         {Request{Since: changes.OnlyVolatile, Expiring: true}, "", asked{0, hint(now), partitions}},
	} {
		l := listing{Request: c.req, ranged: true, ranges: kv.Ranges{kv.PrefixRange([]byte("p"))}}
		ask := peer.ScanRequest{From: []byte(c.from), Until: partitions}
		l.filterByTime(&ask, now)
		if got := (asked{ask.Since, string(ask.Prefix), ask.Until}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
