package main

import (
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/ingest/jsonfile"
)

// importAdvice says why JSON does not fit the flags, and names those that fit.
type importAdvice struct{ text string }

func (a *importAdvice) Error() string { return a.text }

func advicef(format string, args ...any) error { return &importAdvice{fmt.Sprintf(format, args...)} }

const membersAdvice = "if the records are the members of an object, first turn them into a list, as with jq"

// adviceOnResult returns the likely cause if an import of JSON has failed, or nil. err is the import's own error.
func (in *input) adviceOnResult(stored, failed int64, err error) error {
	hasFailedRecords := err == nil && failed > 0
	rejectedAll := hasFailedRecords || errors.Is(err, jsonfile.ErrLargeObject)
	switch {
	case in.shape == nil:
		return nil
	case errors.Is(err, jsonfile.ErrNoList) && len(in.shape.Sample) == 0:
		return errors.Join(in.listAdvice(), advicef(membersAdvice))
	case stored == 0 && in.converter == nil && rejectedAll:
		return in.adviceOnRejection()
	}
	return nil
}

// exportAdvice returns a refusal if a key is selected in an export, whose values or TTLs would then be misread. It returns
// nil for other input, or with consent.
func (in *input) exportAdvice(c consent) error {
	if in.shape.Sample.IsExport() && !c.SkipUnsupported {
		return advicef("%s looks like an export of ThunderDB; it keeps its TTLs, databases and types only if no key is selected "+
			"(to select fields without those, pass --skip-unsupported)", in.name)
	}
	if advice := in.formatAdvice(); advice != nil && c.format != "json" && c.format != "ndjson" {
		return fmt.Errorf("%w (to select fields as they are, pass --format json)", advice)
	}
	return nil
}

// wholeInputAdvice is wholeListAdvice if the input is one object, which would be stored whole under a selected key.
func (in *input) wholeInputAdvice(c consent) error {
	if !in.isOneObject() || in.selected.Value != "" || c.format == "ndjson" {
		return nil
	}
	if !in.shape.IsPartial && !in.shape.Sample.Fits(in.selected.Key) { // It will be rejected.
		return nil
	}
	return in.wholeListAdvice("ndjson")
}

func (in *input) isOneObject() bool { return len(in.shape.Sample) == 1 && !in.shape.Framing.IsList() }

// wholeListAdvice returns a refusal if a long list is most of the input's first object, which is not read as a wrapper.
// Otherwise it returns nil. format is the value of --format that accepts the input.
func (in *input) wholeListAdvice(format string) error {
	if !in.shape.MainList().IsFull() { // A short list is common in settings and in records.
		return nil
	}
	return fmt.Errorf("a whole list would be in one value (if that is intended, pass --format %s): %w", format, in.listAdvice())
}

// adviceOnRejection says why no record of JSON is accepted, or returns nil.
func (in *input) adviceOnRejection() error {
	shape := in.shape
	if advice := in.formatAdvice(); advice != nil || len(shape.Sample) == 0 {
		return advice
	}
	var lists error
	if !shape.Framing.IsList() {
		lists = in.listAdvice()
	}
	switch {
	case in.selected.Key != nil:
		return errors.Join(lists, advicef("--key-template reaches a nested field with a dot, as in '{user.id}'; "+membersAdvice))
	case shape.Content == jsonfile.Rows:
		return errors.Join(lists, in.keyAdvice())
	}
	return lists
}

// formatAdvice names the format of another store's export. It returns nil for other input.
func (in *input) formatAdvice() error {
	switch in.shape.Content {
	case jsonfile.Consul, jsonfile.ConsulEntries:
		return advicef("%s looks like an export of Consul, whose values are base64; only --format consul decodes them", in.name)
	case jsonfile.Etcd, jsonfile.EtcdEntries:
		return advicef("%s looks like an export of etcd, whose keys and values are base64; only --format etcd decodes them", in.name)
	}
	return nil
}

// keyAdvice lists the fields of objects that need a key.
func (in *input) keyAdvice() error {
	sample := in.shape.Sample
	text := fmt.Sprintf("the first record of %s has %s; select the key with import's --key-column or --key-template, "+
		"and the value with --value-column unless it is the whole object", in.name, sample.Fields())
	if in.isOneObject() {
		text = "if each field is a key, use --format object; otherwise " + text
	}
	if sample.MayBeEncoded() {
		text += "; if its values are base64 from Consul or etcd, use --format consul or --format etcd instead"
	}
	return &importAdvice{text}
}

// listAdvice names the lists inside a wrapper. It returns nil if there are none.
func (in *input) listAdvice() error {
	paths := in.shape.Lists()
	if len(paths) == 0 {
		return nil
	}
	where := in.name
	if in.shape.IsPartial {
		where = "the start of " + in.name
	}
	return advicef("%s has lists of objects at %s; import's --records reads one as records", where, ingest.QuoteNames(paths))
}
