package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

// readList makes in read a list of JSON objects as the records that in.fields selects. head is the start of the input.
func (in *input) readList(head []byte) {
	inLines := ingest.HasObjectLines(head)
	if !inLines {
		in.unit = "record"
	}
	in.list = ingest.NewList(in.Reader, in.fields, inLines)
	in.Reader = in.list
	in.format = client.NDJSON
}

// checkForList returns an error if JSON is a list of objects that the dialect would reject or misread.
func (in *input) checkForList(name string, dialect ingest.Dialect) error {
	var read bytes.Buffer
	sample := ingest.SampleJSON(ingest.TrimMarks(io.TeeReader(in.Reader, &read)), dialect == ingest.Records)
	in.Reader = io.MultiReader(&read, in.Reader)
	needsKey := &keyFieldError{name: name, sample: sample}
	if dialect == ingest.Records {
		if sample.Keyless && sample.IsList() {
			return needsKey
		}
		if sample.IsForeign() {
			in.needsKey = needsKey
		}
		return nil
	}
	some, most := sample.Overwrites()
	switch {
	case (most || sample.InArray) && sample.HasKey():
		return fmt.Errorf("%s is a list of records with keys; use --format json instead of --format object", name)
	case sample.InArray:
		return needsKey
	case most:
		return fmt.Errorf("with --format object, later objects would overwrite earlier ones; if that is intended, merge them with jq -s add\n%w", needsKey)
	case some:
		in.doubt = "later objects overwrote keys of earlier ones; to store each object under its own key, use --key-column FIELD"
	}
	return nil
}

// keyFieldError is the error for JSON objects that can be imported only with --key-column.
type keyFieldError struct {
	name   string // of the input
	sample ingest.JSONSample
}

func (e *keyFieldError) Error() string {
	return fmt.Sprintf("the first record of %s has the fields %s; select the key with import's --key-column, "+
		"and the value with --value-column unless it is the whole object", e.name, e.sample.FirstFields())
}

// suggestKeyColumn adds the command that imports a file to a keyFieldError, and returns other errors unchanged.
func suggestKeyColumn(cmd *cobra.Command, file string, err error) error {
	needsKey, ok := errors.AsType[*keyFieldError](err)
	if !ok {
		return err
	}
	flags := map[string]string{"key-column": cmp.Or(needsKey.sample.LikelyKey(), "FIELD")}
	if cmd.Flag("format").Changed {
		flags["format"] = "json"
	}
	return fmt.Errorf("%w:%s", err, retype(cmd, file, flags))
}
