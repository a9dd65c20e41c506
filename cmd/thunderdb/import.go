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
	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/migrate"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/ingest/jsonfile"
	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
)

func newImportCommand() *cobra.Command {
	format := &choice{words: []string{"text", "csv", "ndjson", "rdb", "json", "object", "consul", "etcd"}}
	cmd := &cobra.Command{
		Use:        "import FILE, - or redis://HOST",
		SuggestFor: []string{"load", "migrate"},
		Short:      "Import records from a file, standard input or a Redis server",
		Long: `Import streams records into the cluster, overwriting keys that exist. The format
comes from --format or from the file extension:

  .csv .tsv             a table with a key column and a value column
  .ndjson .jsonl .json  {"key":...,"value":...} objects, as export writes them;
                        they may also be indented or in an array; for other
                        objects, select the field of the key with --key-column,
                        and a list inside an object with --records
  .json                 also a plain JSON object, or the output of
                        consul kv export or etcdctl get -w json; these are
                        detected by content
  .rdb                  a Redis or Valkey snapshot; also detected by content
  anything else         a table with tabs, or text: a key, a space or tab, and
                        a value on each line

The first row of a table is a header if it names the selected columns, by
default key and value. It is also one if it has no digit, : or /, while every
key below it has one. It is data if its key and the next are both numbers, both
UUIDs, or share a prefix. Otherwise say which, with --header or --header=false.

--key-template builds each key from CSV columns or JSON fields, and stores the
whole record as JSON. A dot reaches a nested field, and {{ and }} are braces.

Text must be UTF-8, or UTF-16 with a byte order mark. Any file may be compressed
with gzip or zstd. Content that looks like YAML, .env, .properties or Redis
commands is refused, unless you pass --format text.

If a file can be read in two ways, or data would be dropped, import fails and
names the flag that settles it.

redis://[[USER]:PASSWORD@]HOST[:PORT][/DB], or rediss:// for TLS, copies a
running Redis server or Cluster. The password can also be in REDISCLI_AUTH.
--follow also applies its later writes; Ctrl-C then catches up and finishes.

Rejected lines and keys are listed on standard error and the import continues.
The exit code is 1 if any was rejected.`,
		Example: `  thunderdb import pairs.txt
  thunderdb import prices.csv --header
  thunderdb import users.csv.zst --key-column id --value-column email
  thunderdb import users.csv --key-template 'users/{id}'
  thunderdb import towns.json --key-column code
  thunderdb import map.json --records features --key-template '{properties.id}'
  consul kv export | thunderdb import -
  thunderdb import dump.rdb --dry-run
  thunderdb import redis://old:6379
  thunderdb import redis://old:6379 --follow
  thunderdb export --addr old:8080 | thunderdb import -`,
		ValidArgsFunction: completeFiles,
	}
	cmd.Flags().Var(format, "format", "input format (default: from the file extension)")
	readLayout := addLayoutFlags(cmd.Flags())
	sourceTLS := addSourceTLSFlags(cmd.Flags())
	i := importer{cmd: cmd}
	cmd.Flags().BoolVar(&i.dryRun, "dry-run", false, "report what the cluster would reject, and store nothing")
	cmd.Flags().BoolVar(&i.follow, "follow", false, "replicate a Redis source until interrupted")
	cmd.Flags().BoolVar(&i.verify, "verify", false, "compare with a Redis source instead of importing; with --follow, compare at the end")
	cmd.Flags().BoolVar(&i.live.SkipUnsupported, "skip-unsupported", false, "leave out and list what ThunderDB lacks, such as Redis modules and etcd's leased keys; with --follow, any key that cannot be stored")
	cmd.Flags().BoolVar(&i.allowIncomplete, "allow-incomplete", false, "accept a source that may lack keys, values or later writes, such as the base of an append-only file")
	cmd.Flags().BoolVar(&i.live.StartOver, "start-over", false, "with --follow, replace the keys of an earlier import, even if clients have changed them or the source has lost them")
	cmd.Flags().BoolVar(&i.lastWins, "last-wins", false, "let a record replace an earlier one that got the same key, instead of failing")
	finish := cmd.Flags().Bool("finish", false, "end an interrupted --follow without its source: restore the TTLs, and change no value")
	scopeEnv(cmd, "dry-run", "follow", "verify", "skip-unsupported", "allow-incomplete", "start-over", "finish", "key-template", "records", "literal-quotes", "short-rows", "last-wins")
	inAllDatabases(cmd, "database to import into, 0 to 15; a record that names another is an error")
	refuseEmpty(cmd, "use database 0 for the records that name none", dbFlag)
	refuseEmpty(cmd, "take the keys and values from their default places", "key-column", "value-column", "key-template", "records")
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if *finish {
			return nil
		}
		return cobra.ExactArgs(1)(cmd, args)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		i.layout, err = readLayout()
		switch flag := i.layout.dialectFlag(); {
		case *finish && flag != "":
			return usageError{fmt.Errorf("%s does not apply to --finish", flag)}
		case *finish:
			return i.finishImport(cmd.Context(), args)
		case err != nil:
			return usageError{err}
		}
		if err := i.checkLiveFlags(args[0]); err != nil {
			return err
		}
		source, err := i.source(args[0], format.value, *sourceTLS, cmd.InOrStdin())
		if err != nil {
			return err
		}
		if i.client, err = newClusterClient(cmd, client.Options{}); err != nil {
			return err
		}
		defer i.client.Close()
		if i.follow {
			if i.connect, err = connector(cmd); err != nil {
				return err
			}
		}
		i.stdout = cmd.OutOrStdout()
		i.stderr = cmd.ErrOrStderr()
		i.began = time.Now()
		i.format = format.value
		return source(cmd.Context())
	}
	return cmd
}

// importer is one run of import.
type importer struct {
	cmd            *cobra.Command
	client         *client.Client // ignores --db
	layout         importLayout
	dryRun         bool
	lastWins       bool
	follow, verify bool
	live           migrate.FollowOptions
	connect        migrate.Connect
	stdout, stderr io.Writer
	began          time.Time

	format          string // the value of --format
	allowIncomplete bool
}

// source checks that the flags apply to a source, and returns the function that imports it.
func (i *importer) source(name, format string, tls tlsconn.CertFiles, stdin io.Reader) (func(context.Context) error, error) {
	hasLayout := i.layout.CSVLayout != (client.CSVLayout{}) || i.layout.template != nil
	hasRecords := i.layout.records != ""
	hasDialect := i.layout.dialectFlag() != ""
	namedFormat := format
	if hasRecords && format == "" {
		format = "json"
	}
	selected := jsonSelection{records: i.layout.records}
	hasNonRDBFormat := format != "" && format != "rdb"
	hasFileFlags := hasLayout || hasDialect || hasRecords || hasNonRDBFormat
	switch base, _ := splitCompression(name); {
	case migrate.IsURL(name) && hasFileFlags:
		return nil, usageError{errors.New("--format and the flags for tables and JSON do not apply to a Redis server")}
	case migrate.IsURL(name):
		redis, err := parseRedisSource(name, tls)
		return func(ctx context.Context) error { return i.fromRedis(ctx, redis) }, err
	case tls != (tlsconn.CertFiles{}):
		return nil, errSourceTLS
	case hasRecords && (formatOf(base, format) != client.NDJSON || format == string(jsonfile.Object)):
		return nil, usageError{fmt.Errorf("--records selects a list in JSON, and does not apply to --format %s", format)}
	case !hasLayout:
	case format == "text", namesContent(format), formatOf(base, format) == formatRDB:
		return nil, usageError{errors.New("the header, column, template and delimiter flags apply only to --format csv, and the column and template flags also to json")}
	case formatOf(base, format) == client.NDJSON:
		selected = i.layout.forJSON(true)
		if selected.Key == nil {
			return nil, usageError{errors.New("the header and delimiter flags apply only to --format csv; in JSON, --value-column needs --key-column or --key-template")}
		}
	case format == "":
		selected = i.layout.forJSON(false)
		format = "csv"
	}
	selected.consent = i.consent(nil).Consent
	return func(ctx context.Context) error {
		open := func() (*input, error) { return openInput(name, format, selected, stdin) }
		in, err := open()
		if err != nil {
			return err
		}
		if err := i.layout.checkDialect(in, namedFormat); err != nil {
			return errors.Join(err, in.Close())
		}
		if err := i.keepToDatabase(ctx, in, open); err != nil {
			return errors.Join(err, in.Close())
		}
		if in.format == formatRDB {
			err = i.fromRDB(ctx, name, in)
		} else {
			err = withClient(i.cmd, client.Options{}, func(c *client.Client) error { return i.fromText(ctx, c, in) })
		}
		return errors.Join(err, in.Close())
	}, nil
}

// consent returns what the flags accept. skipped receives what is left out.
func (i *importer) consent(skipped func(what string)) consent {
	return consent{format: i.format, Consent: jsonfile.Consent{
		SkipUnsupported: i.live.SkipUnsupported, AllowIncomplete: i.allowIncomplete, LastWins: i.lastWins, Skipped: skipped,
	}}
}

func (i *importer) options() []client.Option {
	if i.dryRun {
		return []client.Option{client.ImportDryRun()}
	}
	return nil
}

// fromText imports a text, CSV or JSON input, and shows rejected lines and progress on stderr.
func (i *importer) fromText(ctx context.Context, c *client.Client, in *input) error {
	if c.DB() != 0 {
		i.cmd.PrintErrf("importing into database %d, as %s says\n", c.DB(), databaseSetting(i.cmd))
	}
	// Progress is measured in bytes of the file, because the number of records is not known in advance.
	events := &importReport{in: in, bar: newProgress(i.stderr, in.size)}
	if in.format == client.CSV {
		layout := ingest.Layout(i.layout.CSVLayout)
		layout.Delimiter = cmp.Or(layout.Delimiter, in.delimiter)
		layout.LastWins = i.lastWins
		in.selection = ingest.SelectRows(in.Reader, layout, i.layout.dialect, i.layout.template)
		in.Reader = in.selection
		in.format = client.NDJSON
	}
	if in.selection != nil {
		in.selection.Reject = events.reject
		in.selection.ReportHeader = events.noteHeader
	}
	if err := in.refuseDoubts(i.consent(events.skip)); err != nil {
		return err
	}
	totals, err := c.Import(ctx, in.format, in, events.show, i.options()...)
	events.finish(&totals)
	a := cmp.Or(in.adviceOnResult(totals.Stored, totals.Failed, err), events.shortRowsAdvice())
	err = i.report(totals, err)
	if a != nil && err != nil {
		return errors.Join(err, a)
	}
	return err
}

// report prints the import's totals. It returns err, or a new error if any record was rejected.
func (i *importer) report(totals client.BulkLine, err error) error {
	if err != nil && totals.Read == 0 {
		return err // Nothing was read, so there are no totals to print.
	}
	took := time.Since(i.began)
	notStored := "were not stored"
	summary := fmt.Sprintf("%d read, %d stored, %d failed in %.2f s, %s records/s",
		totals.Read, totals.Stored, totals.Failed, took.Seconds(), perSecond(totals.Stored, took))
	if i.dryRun {
		summary = fmt.Sprintf("dry run: %d read, %d can be stored, %d cannot", totals.Read, totals.Stored, totals.Failed)
		notStored = "cannot be stored"
	}
	if totals.SkippedHeader != "" {
		summary += "; skipped the header on " + totals.SkippedHeader
	}
	if _, printErr := fmt.Fprintln(i.stdout, summary); printErr != nil {
		return errors.Join(err, printErr)
	}
	if err == nil && totals.Failed > 0 {
		return fmt.Errorf("%d of %d records %s", totals.Failed, totals.Read, notStored)
	}
	return err
}
