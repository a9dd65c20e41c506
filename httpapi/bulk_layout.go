package httpapi

import (
	"errors"
	"mime"
	"net/http"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

// parseTableLayout returns what the query of an import says about a table.
func parseTableLayout(r *http.Request) (layout client.CSVLayout, err error) {
	query := r.URL.Query()
	if layout.Header, err = parseSwitch(query, "header"); err != nil {
		return layout, err
	}
	if layout.TrimSpaces, err = parseSwitch(query, "trim_spaces"); err != nil {
		return layout, err
	}
	layout.NoHeader = query.Has("header") && !layout.Header
	layout.KeepSpaces = query.Has("trim_spaces") && !layout.TrimSpaces
	mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if layout != (client.CSVLayout{}) && client.Format(mediaType) != client.CSV {
		return layout, invalid("header and trim_spaces apply only to a table; send it with the Content-Type text/csv")
	}
	layout.LastWins, err = parseSwitch(query, "last_wins")
	return layout, err
}

// doubtProblem returns the error for input that may be misread, in the terms of this API.
func doubtProblem(doubt error) error {
	if _, ok := errors.AsType[*ingest.DatabaseError](doubt); ok {
		return invalid("%v", doubt)
	}
	if reworded := ingest.Reword(doubt, layoutParam); reworded != nil {
		return invalid("%v", reworded)
	}
	return invalid("%v; those are flags of thunderdb import, and ?verbatim=true is its --format text", doubt)
}

// layoutParam returns the query parameter that makes a choice about a table, or the command's flag if there is none.
func layoutParam(choice ingest.Layout) string {
	switch {
	case choice.Header:
		return "?header=true"
	case choice.NoHeader:
		return "?header=false"
	case choice.LastWins:
		return "?last_wins=true"
	case choice.TrimSpaces:
		return "?trim_spaces=true"
	case choice.KeepSpaces:
		return "?trim_spaces=false"
	}
	return choice.String() + " (a flag of thunderdb import)"
}
