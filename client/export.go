package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/backupproto"
)

// RawKey returns the key, which may hold any bytes.
func (r *Record) RawKey() string { return decode(r.Key, r.KeyB64) }

// RawValue returns the value, or the JSON of a collection.
func (r *Record) RawValue() []byte {
	if r.Elements != nil {
		return r.Elements
	}
	return []byte(decode(r.Value, r.ValueB64))
}

var errStopped = errors.New("stopped")

// Export iterates over the records whose keys start with prefix. It has each transaction entirely
// or not at all, but writes outside transactions may be from any moment during the export. A large
// collection comes in parts; see [Record].
//
// Iteration stops after the first error; without an error, the export is complete. After
// [ErrSnapshotLost], discard the records and start again.
func (c *Client) Export(ctx context.Context, prefix string) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		err := c.export(ctx, prefix, func(body io.Reader) error {
			records := json.NewDecoder(body)
			for {
				var rec Record
				if err := records.Decode(&rec); err == io.EOF {
					return nil
				} else if err != nil {
					return fmt.Errorf("decode record: %w", err)
				}
				if !yield(rec, nil) {
					return errStopped
				}
			}
		})
		if err != nil && !errors.Is(err, errStopped) {
			yield(Record{}, err)
		}
	}
}

// ExportTo writes the records of [Client.Export] to w as NDJSON, which [Client.Import]
// accepts. If it returns an error, the output is incomplete.
func (c *Client) ExportTo(ctx context.Context, prefix string, w io.Writer) error {
	return c.export(ctx, prefix, func(body io.Reader) error {
		_, err := io.Copy(w, body)
		return err
	})
}

// Changes is an incremental export. It calls use with an NDJSON stream that has the current
// [Record], with its version, of every key written or deleted after since. The zero time
// selects all live keys. Pass began, the start of this export by the cluster's clock, as since
// in the next call. Keys changed up to ten minutes before since may also appear. Records are
// ordered by partition, then by key.
//
// It returns [ErrSince] if since is so old that tombstones may have been purged. If it returns
// any error, the stream was incomplete.
func (c *Client) Changes(ctx context.Context, since time.Time, use func(began time.Time, records io.Reader) error) error {
	query := url.Values{"versions": {"true"}}
	if !since.IsZero() {
		query.Set("since", since.UTC().Format(time.RFC3339Nano))
	}
	return c.exportBy(ctx, query, func(header http.Header, records io.Reader) error {
		began, err := time.Parse(time.RFC3339, header.Get("ThunderDB-Began"))
		if err != nil {
			return fmt.Errorf("the response has no valid ThunderDB-Began header: %w", err)
		}
		return use(began, records)
	})
}

func (c *Client) export(ctx context.Context, prefix string, use func(io.Reader) error) error {
	query := url.Values{}
	if prefix != "" {
		query.Set("prefix", prefix)
	}
	return c.exportBy(ctx, query, func(_ http.Header, records io.Reader) error { return use(records) })
}

func (c *Client) exportBy(ctx context.Context, query url.Values, use func(http.Header, io.Reader) error) error {
	r := &request{method: http.MethodGet, path: "/v1/export", query: query.Encode(), header: http.Header{}, stream: true}
	r.header.Set(headerEndMarker, "true")
	r.header.Set(headerErrorMarker, "true")
	exchange := backupproto.Of(ctx)
	if exchange.From != nil {
		r.header.Set(backupproto.ResumeHeader, exchange.From.String())
	}
	if exchange.Request.Action != "" {
		r.header.Set(backupproto.ReceiptHeader, exchange.Request.String())
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(stallTimeout, func() { cancel(errStalled) })
	defer stall.Stop()
	var records *exportReader
	err := c.send(ctx, r, func(resp *http.Response) error {
		stall.Stop()
		exchange.Resumable = resp.Header.Get(backupproto.ResumeHeader) == "true"
		exchange.Ticket = resp.Header.Get(backupproto.ReceiptHeader)
		body := bufio.NewReaderSize(watchedReader{resp.Body, stall, stallTimeout}, 64<<10)
		records = &exportReader{body: body, marked: resp.Header.Get(headerEndMarker) != ""}
		if err := use(resp.Header, records); err != nil || errors.Is(records.err, io.EOF) {
			return err
		}
		return records.err // Report a read error even if use ignored it.
	})
	if err != nil && errors.Is(context.Cause(ctx), errStalled) {
		err = errStalled
	}
	wasCut := records != nil && records.wasCut() && errors.Is(err, records.err)
	if wasCut && c.token != "" {
		err = c.explainCutExport(ctx, query.Get("prefix"), err)
	}
	if err != nil {
		return fmt.Errorf("export %q: %w", query.Get("prefix"), err)
	}
	return nil
}
