package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"regexp"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/migrate"
)

func newExportCommand() *cobra.Command {
	format := &choice{words: []string{"ndjson", "rdb"}}
	var file string
	cmd := &cobra.Command{
		Use:        "export [PREFIX]",
		SuggestFor: []string{"dump"},
		Short:      "Export records as NDJSON, or as an RDB file for Redis",
		Long: `Export writes every key that starts with PREFIX as one JSON object per line, with
its value, content type and expiry. Import reads this format. If the export is
interrupted, the exit code is 1 and the output is incomplete. The records go to
standard output, unless --file names a file.

The rdb format is a snapshot that Redis 7.0 and later and Valkey load. It has all
databases, types and expiry times. It drops content types, so keys that have one
need --format rdb. If a hash has field TTLs, only Redis 7.4 and later load it.`,
		Example: `  thunderdb export > backup.ndjson
  thunderdb export session/ | zstd > sessions.ndjson.zst
  thunderdb export --format rdb --file dump.rdb`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			base, compression := splitCompression(file)
			write := export
			switch asRDB := formatOf(base, format.value) == formatRDB; {
			case compression != "":
				return usageError{fmt.Errorf("--file does not compress; pipe the output through gzip or zstd for a %s file", compression)}
			case asRDB && file == "" && isTerminal(cmd.OutOrStdout()):
				return usageError{errors.New("the rdb format is binary; redirect the output, or use --file")}
			case asRDB:
				write = exportRDB
			}
			c, err := newClusterClient(cmd, client.Options{})
			if err != nil {
				return err
			}
			defer c.Close()
			from := exportSource{client: c, prefix: prefixOf(args), hasFile: file != "", hasFormat: format.value != ""}
			from.db, from.oneDB = selectedDatabase(cmd)
			if from.oneDB {
				cmd.PrintErrf("exporting only database %d, as %s says\n", from.db, databaseSetting(cmd))
			}
			to := func(out io.Writer) error { return write(cmd.Context(), from, out, cmd.ErrOrStderr()) }
			if file == "" || file == "-" {
				return to(cmd.OutOrStdout())
			}
			return exportToFile(cmd, file, to)
		},
	}
	cmd.Flags().Var(format, "format", "output format (default: rdb for a --file named *.rdb, otherwise ndjson)")
	cmd.Flags().StringVar(&file, "file", "", "write to `FILE` instead of standard output, and replace it only if the export is complete")
	scopeEnv(cmd, "format", "file")
	return cmd
}

// exportRDB writes the records to out as a Redis RDB file. Progress and a note on compatibility go to stderr.
func exportRDB(ctx context.Context, from exportSource, out, stderr io.Writer) error {
	size := int64(-1)
	if isTerminal(stderr) {
		size = expected(ctx, from)
	}
	bar := newProgress(stderr, size)
	defer bar.finish()
	totals, err := migrate.Export(from.records(ctx), out, func(t migrate.Exported) { bar.update(t.Keys, t.Keys, 0) })
	switch {
	case err != nil:
		return err
	case totals.Keys == 0:
		return from.checkEmpty(ctx)
	case totals.Typed > 0 && !from.hasFormat:
		return fmt.Errorf("an RDB file would lose the content types of %d of %d keys; to accept that, add --format rdb", totals.Typed, totals.Keys)
	case totals.FieldTTLs > 0:
		bar.message(fmt.Sprintf("warning: only Redis 7.4 and later load this file, because it has field TTLs in %s (first: %s); "+
			"for older versions or Valkey, remove them with HPERSIST and export again",
			english.Plural(int(totals.FieldTTLs), "hash", "hashes"), totals.FirstFieldTTL))
	}
	return nil
}

// export writes the records to out as NDJSON. It shows a progress bar if stderr is a terminal, unless the
// records go to a terminal too.
func export(ctx context.Context, from exportSource, out, stderr io.Writer) error {
	counter := &lineCounter{w: out}
	if isTerminal(stderr) && !isTerminal(out) {
		counter.bar = newProgress(stderr, expected(ctx, from))
		defer counter.bar.finish()
	}
	err := from.writeTo(ctx, counter)
	if err == nil && counter.lines == 0 {
		return from.checkEmpty(ctx)
	}
	return err
}

// fileLike matches a name with an extension, a path that starts with a dot or a tilde, and "-".
var fileLike = regexp.MustCompile(`\.\pL[\pL\d]{0,7}$|^(\.\.?|~)[/\\]|^-$`)

// looksLikeFile reports whether a name matches fileLike, or is inside an existing directory.
func looksLikeFile(name string) bool {
	dir, file := filepath.Split(name)
	_, err := os.Stat(dir)
	isInExistingDir := len(dir) > 1 && file != "" && err == nil
	return fileLike.MatchString(name) || isInExistingDir
}

// checkEmpty returns an error if an export has selected nothing because its prefix was meant as a file or a pattern.
func (s exportSource) checkEmpty(ctx context.Context) error {
	if !s.hasFile && looksLikeFile(s.prefix) {
		return usageError{fmt.Errorf("nothing was exported, because %q is taken as a key prefix; to write a file, use %s; if it is a prefix, add --file -",
			s.prefix, flagText("file", s.prefix))}
	}
	return checkUnmatchedPrefix(s.prefix, func(prefix string) iter.Seq2[client.KeyInfo, error] {
		return func(yield func(client.KeyInfo, error) bool) {
			s.prefix = prefix
			s.records(ctx)(func(r client.Record, err error) bool { return yield(client.KeyInfo{Key: r.RawKey()}, err) })
		}
	})
}

// expected estimates the number of records in an export. It returns -1 if there is no estimate.
func expected(ctx context.Context, from exportSource) int64 {
	if from.prefix != "" || from.oneDB {
		return -1
	}
	// Ignore errors, because the export may work even if the estimate does not.
	state, err := from.client.Cluster(ctx)
	if err != nil {
		return -1
	}
	ring, err := from.client.Ring(ctx)
	if err != nil {
		return -1
	}
	var held int64
	for _, m := range state.Members {
		held += m.Keys
	}
	return max(1, held/int64(max(1, min(ring.Replicas, len(ring.Members)))))
}

// lineCounter is a writer that forwards to w, and reports the number of lines written to a progress bar.
type lineCounter struct {
	w     io.Writer
	bar   *progress // may be nil
	lines int64
}

// Write implements io.Writer.
func (l *lineCounter) Write(p []byte) (int, error) {
	n, err := l.w.Write(p)
	l.lines += int64(bytes.Count(p[:n], []byte("\n")))
	if l.bar != nil {
		l.bar.update(l.lines, l.lines, 0)
	}
	return n, err
}
