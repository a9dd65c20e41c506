package kv

import "testing"

// They are part of the peer protocol and of clients' batches.
func TestVerbNumbersAndNamesAreFixed(t *testing.T) {
	t.Parallel()
	for number, want := range []struct {
		name  string
		write bool
	}{
		{"invalid verb", false},
		{"get", false},
		{"put", true},
		{"delete", true},
		{"apply", false},
		{"promise", false},
		{"withdraw", false},
		{"drop", false},
		{"update", true},
		{"publish", false},
		{"barrier", false},
		{"trace", false},
		{"message", false},
		{"invalid verb", false},
	} {
		if v := Verb(number); v.String() != want.name || v.IsWrite() != want.write {
			t.Errorf("Verb(%d): String = %q, IsWrite = %v; want %+v", number, v, v.IsWrite(), want)
		}
	}
}

// The rules are in RFC 9110, sections 13.1.1 and 13.1.2. Deleted and expired entries count as absent.
func TestConditionFollowsIfMatchAndIfNoneMatchRules(t *testing.T) {
	t.Parallel()
	one, two := Version{Time: 1, Node: 1}, Version{Time: 2, Node: 1}
	live := Entry{Version: one}
	absent := []Entry{{}, {Version: one, Deleted: true}, {Version: one, Expires: 100}}
	for name, c := range map[string]struct {
		cond             Condition
		onLive, onAbsent bool
	}{
		"none":                {Condition{}, true, true},
		"match any":           {Condition{Matches: true, MatchAny: true}, true, false},
		"match any alone":     {Condition{MatchAny: true}, true, false},
		"match":               {Condition{Matches: true, Match: []Version{two, one}}, true, false},
		"match another":       {Condition{Matches: true, Match: []Version{two}}, false, false},
		"match nothing":       {Condition{Matches: true}, false, false},
		"none match any":      {Condition{NoneMatchAny: true}, false, true},
		"none match":          {Condition{NoneMatch: []Version{two, one}}, false, true},
		"none match another":  {Condition{NoneMatch: []Version{two}}, true, true},
		"match, none match":   {Condition{Matches: true, Match: []Version{one}, NoneMatch: []Version{one}}, false, false},
		"match any, not this": {Condition{MatchAny: true, NoneMatch: []Version{one}}, false, false},
		"match any, not that": {Condition{MatchAny: true, NoneMatch: []Version{two}}, true, false},
	} {
		if got := c.cond.Holds(&live, 100); got != c.onLive {
			t.Errorf("%s: Holds(live entry) = %v; want %v", name, got, c.onLive)
		}
		for _, e := range absent {
			if got := c.cond.Holds(&e, 100); got != c.onAbsent {
				t.Errorf("%s: Holds(%+v) = %v; want %v", name, e, got, c.onAbsent)
			}
		}
	}
}
