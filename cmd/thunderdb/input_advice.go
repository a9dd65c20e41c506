package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/ingest/jsonfile"
)

// importAdvice says how to import JSON that the flags do not fit.
type importAdvice struct {
	text     string
	flags    map[string]string // the changes to the user's command, as for retype; nil if no command is known to work
	pipeline []string          // the programs that convert the file for that command, if any
}

func (a *importAdvice) Error() string { return a.text }

func (a *importAdvice) withFormat(format string) *importAdvice {
	a.flags["format"] = format
	return a
}

// withCommand adds the command that imports a file to an error that has advice. It returns other errors unchanged.
func withCommand(cmd *cobra.Command, file string, err error) error {
	a, ok := errors.AsType[*importAdvice](err)
	if !ok || a.flags == nil {
		return err
	}
	if a.pipeline != nil {
		return fmt.Errorf("%w:%s", err, pipeInto(retype(cmd, "-", a.flags), a.pipeline, file))
	}
	return fmt.Errorf("%w:%s", err, retype(cmd, file, a.flags))
}

// adviceOnResult returns the likely cause if an import of JSON has failed, or nil. err is the import's own error.
func (in *input) adviceOnResult(stored, failed int64, err error) *importAdvice {
	switch {
	case in.shape == nil:
		return nil
	case errors.Is(err, jsonfile.ErrNoList) && len(in.shape.Sample) == 0:
		return cmp.Or(in.keyedAdvice(in.shape.KeyedAtRecords()), in.listAdvice())
	case stored == 0 && in.converter == nil && (err == nil && failed > 0 || errors.Is(err, jsonfile.ErrLargeObject)):
		return in.adviceOnRejection()
	}
	return nil
}

// exportAdvice returns a refusal if a key is selected in an export, whose values or TTLs would then be misread. It returns
// nil for other input, or with consent.
func (in *input) exportAdvice(c consent) *importAdvice {
	a := in.formatAdvice()
	if a == nil {
		return nil
	}
	isSettled := c.format == "json" || c.format == "ndjson"
	override := "to select fields as they are, pass --format json"
	if in.shape.Sample.IsExport() {
		isSettled = c.SkipUnsupported
		override = "to select fields without those, pass --skip-unsupported"
	}
	if isSettled {
		return nil
	}
	a.text += " (" + override + ")"
	return a
}

// wholeInputAdvice is wholeListAdvice if the input is one object, which would be stored whole under a selected key.
func (in *input) wholeInputAdvice(c consent) *importAdvice {
	shape := in.shape
	isSingle := len(shape.Sample) == 1 && !shape.Framing.IsList()
	if !isSingle || in.selected.Value != "" || c.format == "ndjson" {
		return nil
	}
	if !shape.IsPartial && !shape.Sample.Fits(in.selected.Key) { // It will be rejected.
		return nil
	}
	return in.wholeListAdvice(" (if that is intended, pass --format ndjson)")
}

// wholeListAdvice returns a refusal if a long list is most of the input's first object, which is not read as a wrapper.
// Otherwise it returns nil. override follows the cause.
func (in *input) wholeListAdvice(override string) *importAdvice {
	if !in.shape.MainList().IsFull() { // A short list is common in settings and in records.
		return nil
	}
	a := in.listAdvice()
	a.text = "a whole list would be in one value" + override + ": " + a.text
	return a
}

// adviceOnRejection says why no record of JSON is accepted, or returns nil.
func (in *input) adviceOnRejection() *importAdvice {
	shape := in.shape
	if a := in.formatAdvice(); a != nil || len(shape.Sample) == 0 {
		return a
	}
	isSingle := len(shape.Sample) == 1 && !shape.Framing.IsList()
	hasPages := len(shape.MainList()) > 1 && shape.Sample.LikelyKey() == nil
	var lists *importAdvice
	if shape.Framing != jsonfile.InWrapper && (isSingle || hasPages) {
		lists = in.listAdvice()
	}
	key := in.selected.Key
	if key == nil {
		if lists == nil && shape.Content == jsonfile.Rows {
			return in.keyAdvice()
		}
		return lists
	}
	var keyed *jsonfile.Keyed
	if isSingle {
		keyed = shape.MainKeyed()
	}
	inner := shape.Sample.KeyIn(key.String())
	nested := in.nestedFlags(shape.Sample)
	switch {
	case key.IsColumn() && !shape.Sample.Fits(key) && shape.Sample.Fits(inner):
		return &importAdvice{text: "the key is inside an object", flags: keyFlags(inner)}
	case keyed != nil && keyed.HasFields(in.selected.Fields):
		return in.keyedAdvice(keyed)
	case lists != nil && lists.flags != nil:
		return lists
	case nested != nil:
		return &importAdvice{text: "a selected field is inside an object", flags: nested}
	}
	return cmp.Or(in.keyedAdvice(keyed), lists)
}

// formatAdvice names the format of an export that the flags would misread. It returns nil for other input.
func (in *input) formatAdvice() *importAdvice {
	a := &importAdvice{flags: keyFlags(nil)}
	a.flags["value-column"] = ""
	switch content := in.shape.Content; {
	case content == jsonfile.Consul, content == jsonfile.ConsulEntries:
		a.text = in.name + " looks like an export of Consul, whose values are base64; only --format consul decodes them"
		return a.withFormat(string(jsonfile.Consul))
	case content == jsonfile.Etcd, content == jsonfile.EtcdEntries:
		a.text = in.name + " looks like an export of etcd, whose keys and values are base64; only --format etcd decodes them"
		return a.withFormat(string(jsonfile.Etcd))
	case in.selected.Key != nil && in.shape.Sample.IsExport():
		a.text = in.name + " looks like an export of ThunderDB; it keeps its TTLs, databases and types only if no key is selected"
		return a.withFormat("json")
	}
	return nil
}

// keyAdvice lists the fields of objects that need a key.
func (in *input) keyAdvice() *importAdvice {
	sample := in.shape.Sample
	text := fmt.Sprintf("the first record of %s has %s; select the key with import's --key-column or --key-template, "+
		"and the value with --value-column unless it is the whole object", in.name, sample.Fields())
	if len(sample) == 1 && !in.shape.Framing.IsList() {
		text = "if each field is a key, use --format object; otherwise " + text
	}
	if sample.MayBeEncoded() {
		text += "; if its values are base64 from Consul or etcd, use --format consul or --format etcd instead"
	}
	return &importAdvice{text: text, flags: likelyKeyFlags(sample)}
}

// listAdvice names the lists inside a wrapper, and suggests the largest that fits the selected key. It returns nil if
// there are none.
func (in *input) listAdvice() *importAdvice {
	lists := in.shape.Lists()
	if len(lists) == 0 {
		return nil
	}
	paths := ingest.QuoteNames(len(lists), func(i int) string { return lists[i].Path })
	where := in.name
	if in.shape.IsPartial {
		where = "the start of " + in.name
	}
	a := &importAdvice{text: fmt.Sprintf("%s has lists of objects at %s; import's --records reads one as records", where, paths)}
	if in.selected.Key == nil && in.selected.records == "" {
		a.text += ", and --format object as a single value"
	}
	key := in.selected.Key
	at := slices.IndexFunc(lists, func(l jsonfile.List) bool { return key == nil || l.Sample.Fits(key) })
	if at < 0 {
		at = slices.IndexFunc(lists, func(l jsonfile.List) bool { return in.nestedFlags(l.Sample) != nil })
	}
	mayMeanAnother := in.shape.IsPartial && in.selected.records != ""
	if at < 0 || lists[at].Path == "" || mayMeanAnother {
		return a
	}
	a.flags = map[string]string{}
	switch sample := lists[at].Sample; {
	case key != nil:
		maps.Copy(a.flags, in.nestedFlags(sample))
	case sample.StartsWithRecord():
	case sample.Content() == jsonfile.ConsulEntries:
		a.flags["format"] = string(jsonfile.Consul)
	case sample.Content() == jsonfile.EtcdEntries:
		a.flags["format"] = string(jsonfile.Etcd)
	default:
		a.text += "; the largest has " + sample.Fields()
		a.flags = likelyKeyFlags(sample)
	}
	a.flags["records"] = lists[at].Path
	return a
}

// nestedFlags returns the flags that reach the selected fields if some are one level down in the objects. Otherwise it
// returns nil.
func (in *input) nestedFlags(sample jsonfile.Sample) map[string]string {
	if in.selected.Key == nil {
		return nil
	}
	located, ok := sample.Locate(in.selected.Fields)
	if !ok || located == in.selected.Fields {
		return nil
	}
	flags := keyFlags(located.Key)
	flags["value-column"] = located.Value
	return flags
}

// likelyKeyFlags selects the identifier of the objects, or leaves the choice to the user.
func likelyKeyFlags(sample jsonfile.Sample) map[string]string {
	if key := sample.LikelyKey(); key != nil {
		return keyFlags(key)
	}
	return keyFlags(ingest.Column("FIELD"))
}

// keyFlags returns the flags that select a key, and remove any other.
func keyFlags(key *ingest.Template) map[string]string {
	flags := map[string]string{"key-column": "", "key-template": ""}
	switch {
	case key == nil:
	case key.IsColumn():
		flags["key-column"] = key.String()
	default:
		flags["key-template"] = key.String()
	}
	return flags
}
