package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"

	"github.com/thunderdb/thunderdb/client"
)

// valueEntry is a key with its value, or a folder. Its JSON is that of GET /v1/keys?values=true, except that a
// collection has no size.
type valueEntry struct {
	client.Record
	ETag     string `json:"etag,omitempty"`
	Size     *int   `json:"size,omitempty"`
	IsFolder bool   `json:"folder,omitempty"`
}

// valuesOf iterates over the first limit keys of a range, or over all if limit is 0. It stops after an error.
func valuesOf(ctx context.Context, c *client.Client, r client.KeyRange, limit int) iter.Seq2[valueEntry, error] {
	return func(yield func(valueEntry, error) bool) {
		for record, err := range c.Records(ctx, r, limit) {
			e := valueEntry{Record: record, ETag: `"` + record.Version + `"`}
			e.Version = ""
			if e.Type == "" {
				e.Size = new(len(e.RawValue()))
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

// levelWithValues iterates over one level of a tree. It reads the keys between two folders as one range, so it
// transfers no value from inside a folder.
func levelWithValues(ctx context.Context, c *client.Client, r client.KeyRange, separator string, limit int) iter.Seq2[valueEntry, error] {
	return func(yield func(valueEntry, error) bool) {
		var first, latest string // the first and the latest key since the last folder
		var count int            // the number of keys since then
		yieldKeys := func() bool {
			if count == 0 {
				return true
			}
			span := r
			span.Start = min(first, latest)
			span.End = max(first, latest) + "\x00"
			for e, err := range valuesOf(ctx, c, span, count) {
				if !yield(e, err) || err != nil {
					return false
				}
			}
			return true
		}
		for child, err := range c.Children(ctx, r, separator, limit) {
			switch {
			case err != nil:
				yield(valueEntry{}, err)
				return
			case child.IsFolder:
				if !yieldKeys() || !yield(folderEntry(&child), nil) {
					return
				}
				count = 0
			case count == 0:
				first = child.RawKey()
				latest = first
				count = 1
			default:
				latest = child.RawKey()
				count++
			}
		}
		yieldKeys()
	}
}

func folderEntry(folder *client.Child) valueEntry {
	e := valueEntry{IsFolder: true}
	e.KeyB64 = folder.KeyB64
	if folder.KeyB64 == nil {
		e.Key = &folder.Key
	}
	return e
}

// valuePrinter prints a key, a tab and the value. A folder and a large collection have only their names.
func (l *keyListing) valuePrinter(w io.Writer, asJSON, terminal bool) func(*valueEntry) error {
	encoder := json.NewEncoder(w)
	return func(e *valueEntry) error {
		line := e.RawKey()
		switch {
		case asJSON:
			return encoder.Encode(e)
		case e.IsFolder:
		case e.Type == "":
			line += "\t" + string(e.RawValue())
		case e.Elements != nil:
			line += "\t" + string(e.Elements)
		default:
			l.omitted = fmt.Errorf("the listing lacks the values of large collections, such as the %s %q; read them with thunderdb get or export, or accept that with -o json", e.Type, line)
		}
		return printLine(w, line, terminal)
	}
}
