package client

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"

	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/network/backupproto"
)

// Format is the media type of the input to [Client.Import].
type Format string

// Import formats. The input must be UTF-8, or UTF-16 with a byte order mark.
const (
	Text   Format = "text/plain"           // one record per line: key, a space or tab, value
	CSV    Format = "text/csv"             // CSV or TSV; see CSVLayout
	NDJSON Format = "application/x-ndjson" // one Record per line, as ExportTo writes them
)

// maxBulkLine is the maximum length of a line in a bulk load's response, in bytes.
const maxBulkLine = 1 << 20

// Import stores the records in input and returns the totals. It reads input once, in constant
// memory. Records for the same key are applied in order, but an import is not atomic. The
// parts of a large collection count as one record, which is stored entirely or not at all.
//
// A rejected record does not stop the import and is not an error: check Failed in the totals.
// If report is not nil, Import calls it with progress and each rejected record, one
// call at a time and never after returning.
//
// Options: [WithConsistency], [WriteReplicas], [WithCSVLayout], [KeepVersions], [ImportDryRun], and
// IfNoneMatch("*") to skip keys that exist.
//
// Import first requests /v1/imports, to find a node that has a majority and to detect a reverse proxy.
// It works even if that request is rejected. Behind a proxy it sends a series of small requests
// instead of one stream, because proxies buffer and limit request bodies.
//
// If a table may be misread, Import stops there with [ErrBadRequest] and exact totals. [Text] is read as it is.
//
// On any other error, the totals are the last ones received, and later records may or may not
// have been stored. Import does not wait for a pending Read of input; the bytes of that Read are lost.
//
// If the token is revoked or loses a permission during the import, the error matches [ErrUnauthorized]
// or [ErrForbidden], and the totals are final.
func (c *Client) Import(
	ctx context.Context, format Format, input io.Reader, report func(BulkLine), opts ...Option,
) (BulkLine, error) {
	node, proxied, hasMajority := c.findImportNode(ctx)
	progress := &importProgress{report: report}
	settings := settingsOf(opts)
	isTable := format.is(CSV)
	if rows := selectRecords(format, input, settings.CSVLayout, proxied); rows != nil {
		rows.Reject = progress.reject
		rows.ReportHeader = progress.noteHeader
		format = NDJSON
		input = rows
	}
	up := newUpload(input)
	// The transport waits for a pending Read of the body even after ctx is done, and input may be a terminal that
	// blocks forever.
	stop := context.AfterFunc(ctx, up.abandon)
	defer stop()
	defer up.abandon()

	r := &request{method: http.MethodPost, path: "/v1/bulk", write: true, stream: true, first: node}
	r.failover.streamSilence = stallTimeout
	if settings.ImportDryRun {
		r.path += "/check"
	}
	r.applyOptions(append(opts[:len(opts):len(opts)], ContentType(string(format))))
	r.header.Set("ThunderDB-Full-Duplex", "true") // The node then omits no error, however long report takes.
	if restore := backupproto.Of(ctx).Restore; restore != "" {
		r.header.Set(backupproto.RestoreHeader, string(restore))
	}
	if format.is(Text) {
		r.addQuery("verbatim=true") // the caller has chosen the format
	}
	var err error
	if proxied {
		parts := importParts{client: c, request: r, progress: progress, opts: opts}
		plain := !settings.KeepVersions && !settings.ImportDryRun
		parts.canPut = format.is(NDJSON) && plain && c.db == 0
		err = parts.run(ctx, up)
	} else {
		r.upload = up
		if !hasMajority { // Keep the input for another node until this one has accepted the request.
			r.header.Set("Expect", "100-continue")
		}
		err = c.sendBulk(ctx, r, progress, 0)
	}
	var doubt error
	readErr := up.readError()
	if ingest.IsDoubt(readErr) {
		doubt = readErr
	}
	if readErr != nil && doubt == nil {
		err = fmt.Errorf("read input: %w", readErr)
	} else if err != nil && ctx.Err() != nil {
		err = ctx.Err()
	}
	totals := progress.finish()
	if isTable && doubt != nil { // Other input may be a reader of the command, which has its own terms.
		doubt = fmt.Errorf("%w: %w", ErrBadRequest, cmp.Or(ingest.Reword(doubt, layoutField), doubt))
	}
	if err := cmp.Or(err, doubt); err != nil {
		return totals, fmt.Errorf("import: %w", err)
	}
	totals.Done = true
	return totals, nil
}

// is reports whether f is the given format, ignoring case and media type parameters.
func (f Format) is(format Format) bool {
	mediaType, _, _ := mime.ParseMediaType(string(f))
	return Format(mediaType) == format
}

// sendBulk sends one bulk request. offset converts its line numbers to those of the input.
func (c *Client) sendBulk(ctx context.Context, r *request, progress *importProgress, offset int64) error {
	var totals BulkLine
	err := c.send(ctx, r, func(resp *http.Response) error {
		return readBulk(resp.Body, &totals, func(line BulkLine) {
			if line.Line > 0 {
				line.Line += offset
			}
			progress.relay(line)
		})
	})
	progress.add(totals)
	return err
}

var errNoTotals = errors.New("the response was truncated before the totals; run the import again")

// readBulk reads a bulk load's response up to its final line. It passes the other lines to report, and keeps the
// latest counts in totals.
func readBulk(body io.Reader, totals *BulkLine, report func(BulkLine)) error {
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxBulkLine)
	for lines.Scan() {
		if len(lines.Bytes()) == 0 {
			continue
		}
		var doc struct {
			BulkLine
			Problem *Problem `json:"problem"`
		}
		if err := json.Unmarshal(lines.Bytes(), &doc); err != nil {
			return fmt.Errorf("decode progress: %w", err)
		}
		if doc.Problem != nil {
			return doc.Problem // The node has ended the load, and the line before had its final counts.
		}
		line := doc.BulkLine
		isProgress := line.Error == ""
		if line.Done || isProgress {
			*totals = line
		}
		if line.Done && line.Error != "" {
			return errors.New(line.Error) // The whole load failed.
		}
		if line.Done {
			return nil
		}
		report(line)
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("read progress: %w", err)
	}
	return errNoTotals
}
