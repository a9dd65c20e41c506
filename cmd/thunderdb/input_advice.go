package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/shellword"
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
		isInside := func(path string) bool { return strings.HasPrefix(path, in.selected.records+".") }
		if slices.ContainsFunc(in.shape.Paths(), isInside) && !slices.ContainsFunc(in.shape.Lists(), in.isMemberOfSelected) {
			return advicef(membersAdvice)
		}
		return in.listAdvice()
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
		return fmt.Errorf("%w, and it takes no flags that select fields", advice)
	}
	return nil
}

// wholeInputAdvice is wholeListAdvice if the input is one object, which would be stored whole under a selected key.
func (in *input) wholeInputAdvice(c consent) error {
	if !in.isOneObject() || in.selected.Value != "" || c.format == "ndjson" {
		return nil
	}
	if !in.shape.IsPartial && !in.shape.Sample.Identifies(in.selected.Key) { // It will be rejected.
		return nil
	}
	return in.wholeListAdvice()
}

func (in *input) isOneObject() bool { return len(in.shape.Sample) == 1 && !in.shape.Framing.IsList() }

// wholeListAdvice returns a refusal if a long list is most of the input's first object, which is not read as a wrapper.
// Otherwise it returns nil.
func (in *input) wholeListAdvice() error {
	if !in.shape.MainList().Sample.IsFull() { // A short list is common in settings and in records.
		return nil
	}
	return fmt.Errorf("a whole list would be in one value: %w", in.listAdvice())
}

// adviceOnRejection says why no record of JSON is accepted, or returns nil.
func (in *input) adviceOnRejection() error {
	shape := in.shape
	if advice := in.formatAdvice(); advice != nil || len(shape.Sample) == 0 {
		return advice
	}
	var lists error
	mayBeWrapper := !shape.Framing.IsList() && (in.isOneObject() || len(shape.MainList().Sample) > 1)
	if mayBeWrapper {
		lists = in.listAdvice()
	}
	switch {
	case in.isOneObject() && in.selected.fitsMembers(shape.Paths()):
		return errors.Join(advicef(membersAdvice), lists)
	case in.selected.Key != nil:
		return cmp.Or(in.nestedAdvice(), lists)
	case lists == nil && shape.Content == jsonfile.Rows:
		return in.keyAdvice()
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
	text := fmt.Sprintf("the first record of %s has %s", in.name, describeFields(sample))
	if in.isOneObject() {
		text = "if each field is a key, use --format object; otherwise " + text
	}
	if sample.MayBeEncoded() {
		return advicef("%s; if the values are base64 from Consul or etcd, use --format consul or --format etcd, "+
			"and otherwise select the fields with import's --key-column and --value-column", text)
	}
	return advicef("%s; select the key with import's %s, and the value with --value-column unless it is the whole object",
		text, keyFlag(sample))
}

// nestedAdvice names the flags that reach the selected fields, if they are inside objects. Otherwise it returns nil.
func (in *input) nestedAdvice() error {
	located, ok := in.selected.locatedIn(in.shape.Sample)
	if ok && located.flags() != in.selected.flags() {
		return advicef("a selected field is inside an object; select it with %s instead", located.flags())
	}
	paths := pathsOf(in.selected.Key.Names()[0], in.shape.Sample.Paths())
	if len(paths) > 1 && !in.isOneObject() {
		return advicef("the first record has the fields %s; select one with --key-template instead", ingest.QuoteNames(paths))
	}
	return nil
}

// isMemberOfSelected reports whether a list is a member of the object that --records has selected.
func (in *input) isMemberOfSelected(list jsonfile.List) bool {
	name, isInside := strings.CutPrefix(list.Path, in.selected.records+".")
	return isInside && !strings.Contains(name, ".")
}

// listAdvice names the flags that read a list inside a wrapper. It returns nil if there is no list.
func (in *input) listAdvice() error {
	lists := in.shape.Lists()
	if len(lists) == 0 {
		return nil
	}
	where := in.name
	if in.shape.IsPartial {
		where = "the start of " + in.name
	}
	list := in.shape.MainList()
	if len(lists) == 1 {
		list = lists[0]
	}
	var others []string
	for _, l := range lists {
		if l.Path != list.Path {
			others = append(others, l.Path)
		}
	}
	if len(list.Sample) == 0 {
		return advicef("%s has lists of objects at %s; select one with import's --records", where, ingest.QuoteNames(others))
	}
	flags := strings.TrimSpace("--records " + shellword.Quote(list.Path) + " " + in.flagsForList(list.Sample))
	if len(others) > 0 {
		flags += "; smaller lists are at " + ingest.QuoteNames(others)
	}
	return advicef("%s has a list of objects with %s; read it with import's %s", where, describeFields(list.Sample), flags)
}

// flagsForList returns the flags that the objects of a list need besides --records, or "".
func (in *input) flagsForList(sample jsonfile.Sample) string {
	if in.selected.Key != nil {
		if located, ok := in.selected.locatedIn(sample); ok {
			return located.flags()
		}
	}
	switch sample.Content() {
	case jsonfile.Records:
		return ""
	case jsonfile.ConsulEntries:
		return "--format consul"
	case jsonfile.EtcdEntries:
		return "--format etcd"
	}
	return keyFlag(sample)
}
