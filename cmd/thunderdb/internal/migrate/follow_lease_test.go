package migrate

import (
	"bufio"
	"encoding/gob"
	"hash/maphash"
	"testing"

	"github.com/thunderdb/thunderdb/backup"
)

func TestBackupLeaseDoesNotOccupyADatabase(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.want("FLUSHALL", `"OK"`)
	for _, name := range []string{backup.LeaseKey, "user"} {
		f.want("SET "+name+" {} EX 9999", `"OK"`)
		if occupied, err := f.target.hasKeys(t.Context(), 0); err != nil || occupied != (name == "user") {
			t.Errorf("with the key %s: got %t, %v", name, occupied, err)
		}
	}
}

func TestVerifyIgnoresOnlyTheBackupLease(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		pass, db           int
		expires, different int64
	}{
		"of the cluster":      {pass: targetPass, expires: 1},
		"of the source":       {pass: sourcePass, expires: 1},
		"in another database": {pass: targetPass, db: 1, expires: 1, different: 1},
		"without a TTL":       {pass: sourcePass, different: 1},
	} {
		f := fixture{t: t}
		file, err := newTempFile()
		f.must(err)
		defer file.close()
		out := bufio.NewWriter(file)
		v := verifier{report: func(string) {}, seed: maphash.MakeSeed(), buckets: []bucket{{file, out, gob.NewEncoder(out)}}}
		f.must(v.observe(test.pass, key{test.db, backup.LeaseKey}, digest{Elements: 1, Expires: test.expires}))
		var got Comparison
		f.must(v.compare(v.buckets[0], 0, &got))
		if got != (Comparison{Different: test.different}) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
