package replica

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/quorum"
)

func TestObsolete(t *testing.T) {
	t.Parallel()
	at := func(time uint64) kv.Version { return kv.Version{Time: time, Node: 1} }
	value, missing := quorum.Answer{Entry: kv.Entry{Version: at(5)}, Mark: 4}, quorum.Answer{Mark: 9}
	marked := func(e kv.Entry) quorum.Answer { return quorum.Answer{Entry: e, Mark: 9} }
	for name, c := range map[string]struct {
		held, by quorum.Answer
		want     bool
	}{
		"a value below the mark":          {value, missing, true},
		"a value at the mark":             {quorum.Answer{Entry: kv.Entry{Version: at(9)}}, missing, false},
		"no mark":                         {value, quorum.Answer{}, false},
		"a value under an equal mark":     {marked(value.Entry), missing, false},
		"a tombstone under an equal mark": {marked(kv.Entry{Version: at(5), Deleted: true}), missing, true},
		"expired under an equal mark":     {marked(kv.Entry{Version: at(5), Expires: 100}), missing, true},
		"the other holds an older value":  {value, marked(kv.Entry{Version: at(3)}), false},
		"above a flush":                   {value, marked(kv.Entry{Version: kv.Version{Time: 3}, Deleted: true}), true},
		"a flush's tombstone":             {quorum.Answer{Entry: kv.Entry{Version: kv.Version{Time: 3}, Deleted: true}}, missing, false},
		"above an eviction floor":         {value, marked(kv.Entry{Version: evict.Floor(4, evict.AllKeys)}), true},
		"below an eviction floor":         {value, marked(kv.Entry{Version: evict.Floor(5, evict.AllKeys)}), false},
	} {
		if got := Obsolete(&c.held, &c.by, 100); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
