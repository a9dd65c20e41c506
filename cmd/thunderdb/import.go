package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

func newImportCommand() *cobra.Command {
	format := &choice{words: []string{"text", "csv", "ndjson"}}
	cmd := &cobra.Command{
		Use:        "import FILE or -",
		SuggestFor: []string{"load"},
		Short:      "Import records from a file, or from standard input with -",
		Long: `Import streams records into the cluster, overwriting keys that exist. The format
comes from --format or from the file extension:

  .csv .tsv              a table with a key column and a value column
  .ndjson .jsonl .json   {"key":...,"value":...} objects, as export writes them;
                         they may also be indented or in an array
  anything else          text: a key, a space or tab, and a value on each line

Input must be UTF-8, or UTF-16 with a byte order mark. It may be compressed with
gzip or zstd.

Rejected lines are listed on standard error and the import continues. The exit
code is 1 if any line was rejected.`,
		Example: `  thunderdb import pairs.txt
  thunderdb import users.csv.zst --key-column id --value-column email
  thunderdb export --addr old:8080 | thunderdb import - --format ndjson`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeFiles,
	}
	cmd.Flags().Var(format, "format", "input format (default: from the file extension)")
	readLayout := addLayoutFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		layout, err := readLayout()
		if err != nil {
			return usageError{err}
		}
		if layout != (client.CSVLayout{}) {
			if base, _ := splitPacking(args[0]); format.value == "text" || formatOf(base, format.value) == client.NDJSON {
				return usageError{errors.New("the header, column and delimiter flags apply only to --format csv")}
			}
			format.value = "csv"
		}
		c, err := newClient(cmd, client.Options{})
		if err != nil {
			return err
		}
		defer c.Close()
		in, err := openInput(args[0], format.value, cmd.InOrStdin())
		if err != nil {
			return err
		}
		began := time.Now()
		totals, err := importFrom(cmd.Context(), c, in, layout, cmd.ErrOrStderr())
		err = errors.Join(err, in.Close())
		return reportImport(cmd.OutOrStdout(), totals, time.Since(began), err)
	}
	return cmd
}

// importFrom loads in, showing bad lines and the progress on stderr.
func importFrom(ctx context.Context, c *client.Client, in *input, layout client.CSVLayout, stderr io.Writer) (client.BulkLine, error) {
	// The bar measures the file, for only of that the end is known.
	bar := newProgress(stderr, in.size)
	layout.Delimiter = cmp.Or(layout.Delimiter, in.delimiter)
	totals, err := c.Import(ctx, in.format, in, func(l client.BulkLine) {
		switch {
		case l.Line > 0:
			bar.message(fmt.Sprintf("%s %d: %s", in.unit, l.Line, l.Error))
		case l.Warning != "":
			bar.message("warning: " + l.Warning)
		case l.Error != "":
			bar.message(l.Error)
		default:
			bar.update(in.read.Load(), l.Stored, l.Failed)
		}
	}, client.WithCSVLayout(layout))
	bar.finish()
	return totals, err
}

// reportImport prints what was loaded, and returns err, or an error where not
// all of it was stored.
func reportImport(stdout io.Writer, totals client.BulkLine, took time.Duration, err error) error {
	if err != nil && totals.Read == 0 {
		return err // it has not begun
	}
	if _, printErr := fmt.Fprintf(stdout, "%d read, %d stored, %d failed in %.2f s, %s records/s\n",
		totals.Read, totals.Stored, totals.Failed, took.Seconds(), perSecond(totals.Stored, took)); printErr != nil {
		return errors.Join(err, printErr)
	}
	if err == nil && totals.Failed > 0 {
		return fmt.Errorf("%d of %d records were not stored", totals.Failed, totals.Read)
	}
	return err
}
