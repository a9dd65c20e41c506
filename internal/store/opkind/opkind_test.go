package opkind

import (
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func TestOf(t *testing.T) {
	t.Parallel()
	absent, present := &kv.Condition{NoneMatchAny: true}, &kv.Condition{MatchAny: true}
	for name, tt := range map[string]struct {
		op   kv.Op
		want Kind
	}{
		"get":                    {NewRead(nil, true), Read},
		"validating get":         {kv.Op{Verb: kv.Get, Blind: true, If: present}, Read},
		"put":                    {kv.Op{Verb: kv.Put}, Write},
		"delete":                 {kv.Op{Verb: kv.Delete}, Write},
		"blind put":              {NewBlind(kv.Put, kv.Entry{}), Blind},
		"blind delete":           {NewBlind(kv.Delete, kv.Entry{}), Blind},
		"create":                 {NewCreate(kv.Entry{}), Create},
		"put if absent":          {kv.Op{Verb: kv.Put, If: absent}, Dependent},
		"blind put if present":   {kv.Op{Verb: kv.Put, Blind: true, If: present}, Dependent},
		"blind delete if absent": {kv.Op{Verb: kv.Delete, Blind: true, If: absent}, Dependent},
		"blind update":           {kv.Op{Verb: kv.Update, Blind: true}, Dependent},
		"barrier":                {kv.Op{Verb: kv.Barrier}, Barrier},
		"repair":                 {NewRepair(kv.Entry{}), Other},
		"discard":                {NewDiscard(kv.Ref{}), Other},
		"publish":                {NewPublish(nil, nil, true), Other},
		"initial data of 0.15.0": {kv.Op{Verb: kv.Put, Blind: true, If: &kv.Condition{NoneMatchAny: true, Matches: true}}, Other},
		"unknown verb":           {kv.Op{Verb: 200}, Other},
	} {
		if got := Of(&tt.op); got != tt.want {
			t.Errorf("%s: kind %d, want %d", name, got, tt.want)
		}
	}
}
