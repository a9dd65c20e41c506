package main

import (
	"cmp"
	"fmt"
	"math"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

// jsonSelection is what the flags select if the input is JSON.
type jsonSelection struct {
	ingest.Fields        // If it has a Key, the input is a list of any objects.
	records       string // the path of that list, or ""
}

// readJSON makes in read its JSON as NDJSON records. format is the value of --format or the file's extension. It is ""
// if only the content suggests JSON.
func (in *input) readJSON(format string) error {
	in.format = client.NDJSON
	named := ingest.Content(format)
	in.shape, in.Reader = ingest.DetectShape(in.Reader, ingest.ShapeOptions{
		Records:    in.selected.records,
		NDJSON:     format == "ndjson" || format == "jsonl",
		AnyObjects: in.selected.Key != nil || namesContent(format),
		Slow:       in.size < 0 && named != ingest.Object,
		IsKnown:    named == ingest.Consul || named == ingest.Etcd,
	})
	if in.shape.Framing != ingest.InLines {
		in.unit = "record"
	}
	switch shape := in.shape; {
	case in.selected.Key != nil:
		in.selection = ingest.SelectObjects(in.Reader, shape, in.selected.Fields)
		in.Reader = in.selection
	case named == ingest.Object:
		in.convert(named)
		return in.checkMerge()
	case namesContent(format):
		in.convert(named)
	case shape.Err != nil:
		return fmt.Errorf("read %s as JSON: %w", in.name, shape.Err)
	case namesContent(string(shape.Content)):
		in.convert(shape.Content)
	case format == "" && !shape.Sample.StartsWithRecord():
		if a := in.adviceOnRejection(); a != nil {
			return usageError{fmt.Errorf("%s looks like JSON; pass --format text to import the lines as they are\n%w", in.name, a)}
		}
		return looksLike(in.name, "JSON", "use --format ndjson")
	case shape.Keyless:
		return cmp.Or(in.adviceOnRejection(), in.keyAdvice())
	default:
		in.Reader = shape.Lines(in.Reader, math.MaxInt64)
	}
	return nil
}

// namesContent reports whether a value of --format is JSON that does not consist of records.
func namesContent(format string) bool {
	content := ingest.Content(format)
	return content == ingest.Object || content == ingest.Consul || content == ingest.Etcd
}

func (in *input) convert(content ingest.Content) {
	if in.shape.Framing == ingest.InWrapper {
		in.Reader = in.shape.Lines(in.Reader, math.MaxInt64)
	}
	in.converter = ingest.Convert(in.Reader, content)
	in.Reader = in.converter
	in.unit = "record"
}

// checkMerge returns an error if the input of --format object is a list of objects, which would be misread.
func (in *input) checkMerge() error {
	sample := in.shape.Sample
	inArray := in.shape.Framing == ingest.InArray && len(sample) > 0
	some, most := sample.Overwrites()
	switch {
	case (most || inArray) && sample.HasKey():
		return fmt.Errorf("%s is a list of records with keys; use --format json instead of --format object", in.name)
	case inArray:
		return in.keyAdvice().withFormat("json")
	case most:
		return fmt.Errorf("with --format object, later objects would overwrite earlier ones; if that is intended, merge them with jq -s add\n%w",
			in.keyAdvice().withFormat("json"))
	case some:
		in.doubt = "later objects overwrote keys of earlier ones; to store each object under its own key, use --key-column FIELD"
	}
	return nil
}
