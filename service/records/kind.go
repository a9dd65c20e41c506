package records

import (
	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/collection/rdb"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/ingest/filekind"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/node"
)

// kindChecker fails before the first record if the input is another kind of file than its format says.
type kindChecker struct {
	Parser
	lines   *ingest.Lines // the input that Parser reads
	text    bool          // the format is client.Text
	checked bool          // the check is done, or disabled
}

func (c *kindChecker) Next(rec *node.Record) error {
	if !c.checked {
		c.checked = true
		if err := c.check(); err != nil {
			return err
		}
	}
	return c.Parser.Next(rec)
}

func (c *kindChecker) check() error {
	head := c.lines.PeekFirst()
	if rdb.IsFile(head) || rdb.IsCompressed(head) {
		return validate.Errorf(client.ErrMediaType, "the input is a Redis or Valkey snapshot; use thunderdb import")
	}
	if what := filekind.Archive(head); what != "" {
		return validate.Errorf(client.ErrMediaType, "the input is %s; unpack it first", what)
	}
	if !c.text {
		return nil
	}
	switch kind := filekind.Detect(c.lines, ""); kind {
	case nil:
		return nil
	case filekind.CSV, filekind.TSV:
		return validate.Errorf(client.ErrMediaType, "the input looks like %s; send it with the Content-Type text/csv, "+
			"and with ?header=true if its first row is a header, or ?header=false if it is data", kind.Name)
	default:
		return validate.Errorf(client.ErrMediaType, "the input looks like %s; %s", kind.Name, kind.Advice)
	}
}
