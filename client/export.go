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
)

// RawKey returns the key, which may hold any bytes.
func (r *Record) RawKey() string { return decode(r.Key, r.KeyB64) }

// RawValue returns the value.
func (r *Record) RawValue() []byte { return []byte(decode(r.Value, r.ValueB64)) }

var errStopped = errors.New("stopped")

// Export gives the cluster's live records whose keys begin with prefix. It
// ends with the first error; without one, it was complete.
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

// ExportTo writes to w what Export gives, as NDJSON that Import takes back
// with nothing lost. After an error, what was written is not complete.
func (c *Client) ExportTo(ctx context.Context, prefix string, w io.Writer) error {
	return c.export(ctx, prefix, func(body io.Reader) error {
		_, err := io.Copy(w, body)
		return err
	})
}

// Changes has use read, as NDJSON, a [Record] of each key that was written or deleted since an
// earlier such export began: what it is now, with its version. With the zero time it has all live
// records. Keys that have changed up to some minutes before may be there as well. The order is that
// of the keys' partitions, and in these that of their bytes. began is when this export did, by the
// cluster's clock.
//
// It is [ErrSince] where deletions may have been forgotten since: after some hours. Unless Changes
// returns nil, what was read is not complete.
func (c *Client) Changes(ctx context.Context, since time.Time, use func(began time.Time, records io.Reader) error) error {
	query := url.Values{"versions": {"true"}}
	if !since.IsZero() {
		query.Set("since", since.UTC().Format(time.RFC3339Nano))
	}
	return c.exportBy(ctx, query, func(header http.Header, records io.Reader) error {
		began, err := time.Parse(time.RFC3339, header.Get("ThunderDB-Began"))
		if err != nil {
			return fmt.Errorf("the node does not say when the export began, it runs an older version: %w", err)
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
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(stallTimeout, func() { cancel(errStalled) })
	defer stall.Stop()
	err := c.send(ctx, r, func(resp *http.Response) error {
		stall.Stop()
		body := bufio.NewReaderSize(watchedReader{resp.Body, stall}, 64<<10)
		records := &exportReader{body: body, marked: resp.Header.Get(headerEndMarker) != ""}
		if err := use(resp.Header, records); err != nil || errors.Is(records.err, io.EOF) {
			return err
		}
		return records.err // even if use ignored it
	})
	if err != nil && errors.Is(context.Cause(ctx), errStalled) {
		err = errStalled
	}
	if err != nil {
		return fmt.Errorf("export %q: %w", query.Get("prefix"), err)
	}
	return nil
}
