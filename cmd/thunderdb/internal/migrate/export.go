package migrate

import (
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/collection/rdb"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

// Exported counts what an export has written.
type Exported struct {
	Keys  int64
	Typed int64 // values that lost a content type other than the one that SET stores

	FieldTTLs     int64  // hashes with field TTLs, which need Redis 7.4
	FirstFieldTTL string // names the first of them
}

// Export writes the records of [client.Client.Export] as an RDB file, and calls progress after each key.
// After an error the output lacks its end, so Redis refuses it.
func Export(records iter.Seq2[client.Record, error], out io.Writer, progress func(Exported)) (totals Exported, err error) {
	w := rdb.NewWriter(out)
	defer func() { err = errors.Join(err, w.Close()) }()
	for record, err := range records {
		if err != nil {
			return totals, err
		}
		if err := writeRecord(w, &record); err != nil {
			return totals, fmt.Errorf("export key %q: %w", record.RawKey(), err)
		}
		if record.ContentType != "" && record.ContentType != "application/octet-stream" {
			totals.Typed++
		}
		if totals.FieldTTLs == 0 && w.FieldTTLs() > 0 {
			totals.FirstFieldTTL = ingest.LoggedKey{DB: record.DB, Name: []byte(record.RawKey())}.String()
		}
		totals.FieldTTLs = w.FieldTTLs()
		if !record.More {
			totals.Keys++
			progress(totals)
		}
	}
	return totals, w.Finish()
}

func writeRecord(w *rdb.Writer, record *client.Record) (err error) {
	t := collection.String
	known := true
	if record.Type != "" {
		t, known = collection.ParseType(record.Type)
	}
	if !known {
		return fmt.Errorf("this version of thunderdb does not know the type %.64q", record.Type)
	}
	if record.Part <= 1 {
		w.Begin(t)
	}
	if t == collection.String {
		err = w.Add(collection.Element{Name: record.RawValue()})
	} else {
		err = jsonvalue.ParseElements(t, record.Elements, w.Add)
	}
	if err != nil || record.More {
		return err
	}
	var expires int64
	if record.Expires != nil {
		expires = record.Expires.UnixMilli()
	}
	return w.End(record.DB, []byte(record.RawKey()), expires)
}
