package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"unicode/utf16"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

func newWatchCommand() *cobra.Command {
	var opts client.WatchOptions
	var limit int
	cmd := &cobra.Command{
		Use:   "watch [PREFIX]",
		Short: "Print changes of keys as they happen",
		Long: `Watch prints the changes of the keys that start with PREFIX, or of one --key, until it is
interrupted. It reconnects automatically to any node in --addr. Changes in quick succession
may be merged. Keys and values are quoted; -o json adds versions, cursors and heartbeats.`,
		Example: `  thunderdb watch config/ --initial
  thunderdb watch --key leader --limit 1
  thunderdb watch session/ -o json`,
		Args: cobra.MaximumNArgs(1),
	}
	asJSON := addOutput(cmd)
	cmd.Flags().StringVar(&opts.Key, "key", "", "watch only this `KEY`")
	cmd.Flags().BoolVar(&opts.Initial, "initial", false, "print the current state first")
	cmd.Flags().StringVar(&opts.Cursor, "cursor", "", "resume from the `CURSOR` of an earlier event")
	cmd.Flags().BoolVar(&opts.NoValues, "no-values", false, "omit values")
	cmd.Flags().IntVar(&limit, "limit", 0, "exit after `N` puts and deletes; 0 means no limit")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		opts.Prefix = prefixOf(args)
		switch {
		case limit < 0:
			return usageError{errors.New("--limit must not be negative")}
		case cmd.Flags().Changed("key") && (opts.Key == "" || len(args) > 0):
			return usageError{errors.New("--key needs a key, and cannot be combined with PREFIX")}
		}
		return withClient(cmd, client.Options{}, func(c *client.Client) error {
			return printEvents(cmd, c, opts, limit, asJSON())
		})
	}
	return cmd
}

// printEvents prints the events of a watch, and stops after limit changes unless that is 0.
func printEvents(cmd *cobra.Command, c *client.Client, opts client.WatchOptions, limit int, asJSON bool) error {
	if err := checkWatch(cmd.Context(), c, opts); err != nil {
		return err
	}
	for e, err := range c.Watch(cmd.Context(), opts) {
		if err != nil && cmd.Context().Err() != nil && limit <= 0 {
			return nil // an interrupt is the normal end
		}
		if err == nil {
			err = printEvent(cmd.OutOrStdout(), &e, asJSON)
		}
		if err != nil {
			return err
		}
		if e.Kind != client.EventPut && e.Kind != client.EventDelete {
			continue
		}
		limit--
		if limit == 0 {
			break
		}
	}
	return nil
}

func printEvent(w io.Writer, e *client.Event, asJSON bool) (err error) {
	switch {
	case asJSON:
		err = json.NewEncoder(w).Encode(e)
	case e.Kind == client.EventProgress:
	case e.Kind == client.EventDelete:
		_, err = fmt.Fprintf(w, "delete %q %s\n", e.RawKey(), e.Cause)
	case e.Kind != client.EventPut:
		_, err = fmt.Fprintln(w, e.Kind)
	case e.Elements != nil:
		_, err = fmt.Fprintf(w, "put %q %s %s\n", e.RawKey(), e.Type, printableJSON(e.Elements))
	case e.Type != "":
		_, err = fmt.Fprintf(w, "put %q %s\n", e.RawKey(), e.Type)
	case e.Value == nil && e.ValueB64 == nil:
		_, err = fmt.Fprintf(w, "put %q\n", e.RawKey())
	default:
		_, err = fmt.Fprintf(w, "put %q %q\n", e.RawKey(), e.RawValue())
	}
	return err
}

// printableJSON escapes the control characters that JSON allows in strings, but a terminal may obey.
func printableJSON(doc []byte) (text []byte) {
	for _, r := range string(doc) {
		if strconv.IsPrint(r) {
			text = append(text, string(r)...)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			text = fmt.Appendf(text, `\u%04x`, unit)
		}
	}
	return text
}
