package main

import (
	"cmp"
	"fmt"
	"math"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/ingest/jsonfile"
)

// jsonSelection is what the flags select if the input is JSON.
type jsonSelection struct {
	jsonfile.Fields        // If it has a Key, the input is a list of any objects.
	records         string // the path of that list, or ""
	template        string // the text of the Key, in which a column is a placeholder
	consent         jsonfile.Consent
}

// readJSON makes in read its JSON as NDJSON records. format is the value of --format or the file's extension. It is ""
// if only the content suggests JSON.
func (in *input) readJSON(format string) error {
	in.format = client.NDJSON
	named := jsonfile.Content(format)
	in.shape, in.Reader = jsonfile.DetectShape(in.Reader, jsonfile.ShapeOptions{
		Records:    in.selected.records,
		NDJSON:     format == "ndjson" || format == "jsonl",
		AnyObjects: in.selected.Key != nil || namesContent(format),
		Slow:       in.size < 0 && named != jsonfile.Object,
		IsKnown:    named == jsonfile.Consul || named == jsonfile.Etcd,
	})
	if in.shape.Framing != jsonfile.InLines {
		in.unit = "record"
	}
	switch shape := in.shape; {
	case in.selected.Key != nil:
		in.selection = jsonfile.Select(in.Reader, shape, in.selected.Fields, in.selected.consent)
		in.Reader = in.selection
	case namesContent(format):
		in.convert(named)
	case shape.Err != nil:
		return fmt.Errorf("read %s as JSON: %w", in.name, shape.Err)
	case namesContent(string(shape.Content)):
		in.convert(shape.Content)
	case format == "" && !shape.Sample.StartsWithRecord():
		if a := in.adviceOnRejection(); a != nil {
			return usageError{fmt.Errorf("%s looks like JSON\n%w", in.name, a)}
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
	content := jsonfile.Content(format)
	return content == jsonfile.Object || content == jsonfile.Consul || content == jsonfile.Etcd
}

func (in *input) convert(content jsonfile.Content) {
	if in.shape.Framing == jsonfile.InWrapper {
		in.Reader = in.shape.Lines(in.Reader, math.MaxInt64)
	}
	in.converter = jsonfile.Convert(in.Reader, content)
	in.Reader = in.converter
	in.unit = "record"
}

// checkShape returns an error if the shape of JSON suggests that the flags would misread it.
func (in *input) checkShape(c consent) error {
	switch {
	case in.shape == nil:
		return nil
	case c.format == string(jsonfile.Object):
		return in.checkMerge(c.LastWins)
	case in.selected.Key != nil:
		return cmp.Or(in.exportAdvice(c), in.wholeInputAdvice(c))
	case in.shape.Content == jsonfile.Object:
		return in.wholeListAdvice()
	}
	return nil
}

// checkMerge returns an error if the input of --format object is a list of objects, which would be misread.
func (in *input) checkMerge(lastWins bool) error {
	sample := in.shape.Sample
	inArray := in.shape.Framing == jsonfile.InArray && len(sample) > 0
	overwrites := sample.RepeatsFields() && !lastWins
	switch {
	case (overwrites || inArray) && sample.HasKey():
		return fmt.Errorf("%s is a list of records with keys; use --format json instead of --format object", in.name)
	case inArray:
		return fmt.Errorf("%s is a list; use --format json instead of --format object\n%w", in.name, in.keyAdvice())
	case overwrites:
		return fmt.Errorf("with --format object, later objects would overwrite earlier ones; use --format json instead\n%w", in.keyAdvice())
	}
	return nil
}
