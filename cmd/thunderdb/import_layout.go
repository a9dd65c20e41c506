package main

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

// jsonFields returns the fields that the layout selects if the input is JSON. With explicit, the format or the file's
// extension says so. Otherwise the key must be selected by name, because a table without a header may start with JSON.
func jsonFields(layout client.CSVLayout, explicit bool) ingest.Fields {
	onlyColumns := layout == client.CSVLayout{KeyColumn: layout.KeyColumn, ValueColumn: layout.ValueColumn}
	_, err := strconv.Atoi(layout.KeyColumn)
	byNumber := err == nil
	if !onlyColumns || byNumber && !explicit {
		return ingest.Fields{}
	}
	return ingest.Fields{Key: layout.KeyColumn, Value: layout.ValueColumn}
}

// addLayoutFlags defines the flags that describe a CSV file. The returned function reads them.
func addLayoutFlags(f *pflag.FlagSet) func() (client.CSVLayout, error) {
	var layout client.CSVLayout
	f.BoolVar(&layout.Header, "header", false, "the CSV has a header row; --header=false imports every row (default: only a row that names key and value is a header)")
	f.IntVar(&layout.HeaderLine, "header-line", 0, "the CSV header is on line `N`; earlier lines are skipped")
	f.StringVar(&layout.KeyColumn, "key-column", "", "`COLUMN` of the keys: a CSV header name or number from 1, or a field of JSON objects")
	f.StringVar(&layout.ValueColumn, "value-column", "", "`COLUMN` of the values, like --key-column (default for JSON: the whole object)")
	delimiter := f.String("delimiter", "", "`CHAR` between CSV columns, or \"tab\" (default: detected)")
	return func() (client.CSVLayout, error) {
		layout.NoHeader = f.Changed("header") && !layout.Header
		switch d := *delimiter; {
		case d == "tab", d == `\t`:
			layout.Delimiter = '\t'
		case len(d) == 1:
			layout.Delimiter = d[0]
		case f.Changed("delimiter"):
			return layout, fmt.Errorf(`--delimiter %q: expected one ASCII character or "tab"`, d)
		}
		if f.Changed("header-line") && layout.HeaderLine == 0 {
			return layout, errors.New("--header-line counts from 1; use --header=false for a file without a header")
		}
		return layout, ingest.Layout(layout).Check()
	}
}
