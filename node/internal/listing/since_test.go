package listing

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/derived"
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
	hint := func(at int64) string { return string(derived.VolatileHint(kv.Reading(at))) }
	for name, c := range map[string]struct {
		req  ListRequest
		from string
		want asked
	}{
		"all keys":          {ListRequest{}, "pq", asked{0, "", partitions}},
		"changes":           {ListRequest{Since: 5}, "p", asked{kv.Reading(5), "", partitions}},
		"after a full page": {ListRequest{Since: 5}, "pq", asked{kv.Reading(5), "", maxLead}},
		"sorted":            {ListRequest{Since: 5, Order: peer.ByKey}, "pq", asked{kv.Reading(5), "", partitions}},
		"initial state":     {ListRequest{Expiring: true}, "", asked{0, "", partitions}},
		"resumed watch":     {ListRequest{Since: 5, Expiring: true}, "", asked{0, hint(5), partitions}},
		"new watch":         {ListRequest{Since: derived.OnlyVolatile, Expiring: true}, "", asked{0, hint(now), partitions}},
	} {
		l := listing{ListRequest: c.req, ranges: kv.Ranges{kv.PrefixRange([]byte("p"))}}
		ask := peer.ScanRequest{From: []byte(c.from), Until: partitions}
		l.filterByTime(&ask, now)
		if got := (asked{ask.Since, string(ask.Prefix), ask.Until}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
