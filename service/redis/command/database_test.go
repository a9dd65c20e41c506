package command

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

func TestTokenPrefixAppliesInEveryDatabase(t *testing.T) {
	t.Parallel()
	g := &auth.Grant{Permissions: auth.Read, Prefix: []byte("a/")}
	for db := range namespace.ID(namespace.Databases) {
		for key, allowed := range map[string]bool{"a/k": true, "b/k": false, string(namespace.ID(1).Key([]byte("a/k"))): false} {
			if err := Check(g, db.Op(&kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte(key)}})); (err == nil) != allowed {
				t.Errorf("%q in database %d: %v", key, db, err)
			}
		}
	}
}
