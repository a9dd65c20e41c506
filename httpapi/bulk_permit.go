package httpapi

import (
	"net/http"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/node"
)

// bulkPermit checks the records of an import against its token, which may change meanwhile. An import whose prefix is
// narrowed continues until a record is outside the new one.
type bulkPermit struct {
	w        http.ResponseWriter
	first    *auth.Grant // the grant at the start
	versions bool        // The records keep their versions.
}

// newBulkPermit returns the permit of w's request, or an error if its token does not allow the import.
func newBulkPermit(w http.ResponseWriter, versions bool) (*bulkPermit, error) {
	p := &bulkPermit{w: w, first: grantOf(w), versions: versions}
	guardOf(w).require(p.checkOptions)
	return p, p.checkOptions(p.first)
}

func (p *bulkPermit) checkOptions(g *auth.Grant) error {
	if p.versions {
		return g.Check(auth.Admin) // Incremental backups miss entries written with old versions.
	}
	return nil
}

// checkRecord returns a revocation if the token has lost access to a record's key, and a bad line if it never had any.
func (p *bulkPermit) checkRecord(rec *node.Record) error {
	key := namespace.ClientKey(rec.Key)
	err := grantOf(p.w).CheckKey(key)
	if err != nil && p.first.CheckKey(key) == nil {
		return revocation{err}
	}
	return ingest.BadLine(err)
}

// whileStoring calls store, during which the token must keep its access to a key. A record in parts can take any time.
func (p *bulkPermit) whileStoring(key []byte, store func() error) error {
	g := guardOf(p.w)
	g.require(func(grant *auth.Grant) error {
		if err := grant.CheckKey(namespace.ClientKey(key)); err != nil {
			return err
		}
		return p.checkOptions(grant)
	})
	defer g.require(p.checkOptions)
	return store()
}
