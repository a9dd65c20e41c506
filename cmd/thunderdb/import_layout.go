package main

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/ingest/jsonfile"
)

// importLayout is what the flags say about the records of a file.
type importLayout struct {
	client.CSVLayout
	template     *ingest.Template // replaces KeyColumn
	templateText string
	records      string
	dialect      ingest.Dialect
}

// dialectFlag returns one of the flags that have set the dialect, or "".
func (l importLayout) dialectFlag() string {
	switch {
	case l.dialect.Quotes != ingest.QuotesUnknown:
		return "--literal-quotes"
	case l.dialect.ShortRows:
		return "--short-rows"
	}
	return ""
}

// checkDialect returns an error if the dialect is set for input that is not known to be a table. Unlike the other flags for
// tables, its flags do not imply CSV, because they would let text and JSON pass as rows. format is the value of --format.
func (l importLayout) checkDialect(in *input, format string) error {
	flag := l.dialectFlag()
	isTable := in.format == client.CSV && (format == "csv" || !in.looksLikeJSON)
	switch {
	case flag == "", isTable:
		return nil
	case format != "", in.format == formatRDB, in.format == client.NDJSON:
		return usageError{fmt.Errorf("%s applies only to CSV and TSV", flag)}
	}
	return usageError{fmt.Errorf("%s applies only to CSV and TSV; if %s is such a table, add --format csv", flag, in.name)}
}

// forJSON returns what the layout selects if the input is JSON. With explicit, the format or the file's extension says
// so. Otherwise the key must be selected by name, because a table without a header may start with JSON.
func (l importLayout) forJSON(explicit bool) jsonSelection {
	onlyColumns := l.CSVLayout == client.CSVLayout{KeyColumn: l.KeyColumn, ValueColumn: l.ValueColumn}
	_, err := strconv.Atoi(l.KeyColumn)
	byNumber := err == nil
	if !onlyColumns || (byNumber && !explicit) {
		return jsonSelection{}
	}
	selected := jsonSelection{Fields: jsonfile.Fields{Key: l.template, Value: l.ValueColumn}, records: l.records, template: l.templateText}
	if l.KeyColumn != "" {
		selected.Key = ingest.Column(l.KeyColumn)
		selected.template = "{" + l.KeyColumn + "}"
	}
	return selected
}

// addLayoutFlags defines the flags that describe a table. The returned function reads them.
func addLayoutFlags(f *pflag.FlagSet) func() (importLayout, error) {
	var layout importLayout
	f.BoolVar(&layout.Header, "header", false, "the CSV has a header row; --header=false imports every row (default: detected; import asks if the first row may be either)")
	f.IntVar(&layout.HeaderLine, "header-line", 0, "the CSV header is on line `N`; earlier lines are skipped")
	f.StringVar(&layout.KeyColumn, "key-column", "", "`COLUMN` of the keys: a CSV header name or number from 1, or a field of JSON objects")
	template := f.String("key-template", "", "`TEMPLATE` of the keys, such as 'users/{id}', with CSV header names or JSON fields in braces")
	f.StringVar(&layout.records, "records", "", "`PATH` of the list inside a JSON object, such as features or data.items")
	f.StringVar(&layout.ValueColumn, "value-column", "", "`COLUMN` of the values, like --key-column (default with a selected key: the whole record, or the other of two columns with --key-column)")
	literalQuotes := f.Bool("literal-quotes", false, "quotes in the CSV or TSV are ordinary characters; --literal-quotes=false confirms that they enclose fields")
	f.BoolVar(&layout.dialect.ShortRows, "short-rows", false, "accept CSV rows that omit their last fields, and read those as empty")
	delimiter := f.String("delimiter", "", "`CHAR` between CSV columns, or \"tab\"; with a space, as in ', ', spaces around fields are ignored, and otherwise they are data, unless the header has one after each delimiter (default: detected)")
	return func() (importLayout, error) {
		layout.NoHeader = f.Changed("header") && !layout.Header
		switch {
		case *literalQuotes:
			layout.dialect.Quotes = ingest.QuotesLiteral
		case f.Changed("literal-quotes"):
			layout.dialect.Quotes = ingest.QuotesEnclose
		}
		d := cmp.Or(strings.Trim(*delimiter, " "), *delimiter)
		layout.TrimSpaces = d != *delimiter
		layout.KeepSpaces = d != "" && !layout.TrimSpaces
		switch {
		case d == "tab", d == `\t`:
			layout.Delimiter = '\t'
		case len(d) == 1:
			layout.Delimiter = d[0]
		case f.Changed("delimiter"):
			return layout, fmt.Errorf(`--delimiter %q: expected one ASCII character or "tab"`, *delimiter)
		}
		if f.Changed("header-line") && layout.HeaderLine == 0 {
			return layout, errors.New("--header-line counts from 1; use --header=false for a file without a header")
		}
		if f.Changed("key-template") {
			if err := layout.setTemplate(*template); err != nil {
				return layout, fmt.Errorf("--key-template %q: %w", *template, err)
			}
		}
		return layout, ingest.Layout(layout.CSVLayout).Check()
	}
}

func (l *importLayout) setTemplate(text string) (err error) {
	switch {
	case l.KeyColumn != "":
		return errors.New("it cannot be combined with --key-column")
	case l.NoHeader:
		return errors.New("it takes the names of a header, so it cannot be combined with --header=false")
	}
	l.templateText = text
	l.template, err = ingest.ParseTemplate(text)
	return err
}
