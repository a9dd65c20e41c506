package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"time"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/internal/base/strictjson"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

const (
	// partBytes is the request size behind a proxy, well below nginx's default limit of 1 MiB.
	partBytes = 512 << 10
	// partDelay is how long records from a slow input wait for their request to fill.
	partDelay = 500 * time.Millisecond
	// maxEscape is the most bytes that JSON needs for one byte, as in \u0000.
	maxEscape = 6
)

// importParts imports NDJSON as a series of requests. It sends one at a time, so that
// records for the same key stay in order.
type importParts struct {
	client     *Client
	request    *request // without a body
	progress   *importProgress
	opts       []Option
	canPut     bool   // a record may be stored by Put instead
	limit      int    // bytes per request; lowered when the proxy rejects one
	sent       int64  // the number of lines sent
	unfinished int64  // the last line sent if it is a collection's part that has More, or 0
	open       Record // the record on that line
}

func (p *importParts) run(ctx context.Context, input *upload) error {
	p.limit = partBytes
	p.request.addQuery("half_duplex=true")
	p.request.addQuery("import=" + rand.Text()) // lets a collection's parts span requests
	chunks := make(chan []byte)
	var readErr error // set before chunks is closed
	go func() {
		defer close(chunks)
		readErr = p.readLines(input.body(), chunks)
	}()
	defer func() {
		input.abandon()
		for range chunks { // wait for the reader
		}
	}()
	for more := true; more; {
		var lines []byte
		lines, more = gather(chunks)
		if !more && readErr != nil && len(lines) == 0 {
			break
		}
		// Even empty input is sent, so that a wrong address or token is an error.
		if len(lines) > 0 || p.sent == 0 {
			if err := p.send(ctx, lines); err != nil {
				return err
			}
		}
	}
	p.rejectUnfinished()
	return readErr
}

var errUnfinished = errors.New("the collection is truncated: its next part is missing; nothing was stored")

// rejectUnfinished reports a collection whose parts stop between two requests, which no node can see.
func (p *importParts) rejectUnfinished() {
	if p.unfinished != 0 {
		p.progress.reject(p.unfinished, errUnfinished)
	}
	p.unfinished = 0
}

// followParts tracks which multi-part collection the lines just sent continue or leave unfinished.
func (p *importParts) followParts(lines []byte) {
	const space = " \t\r\n"
	lines = bytes.TrimRight(lines, space)
	if len(lines) == 0 {
		return
	}
	first, _, _ := bytes.Cut(bytes.TrimLeft(lines, space), []byte("\n"))
	if rec := partOf(first); rec.Part <= 1 || rec.RawKey() != p.open.RawKey() || rec.DB != p.open.DB {
		p.rejectUnfinished()
	}
	p.open = partOf(lines[bytes.LastIndexByte(lines, '\n')+1:])
	p.unfinished = 0
	if p.open.More {
		p.unfinished = p.sent + 1 + int64(bytes.Count(lines, []byte("\n")))
	}
}

// partOf returns the record in a line without its elements, or the zero Record if it is invalid.
func partOf(line []byte) Record {
	var doc struct {
		Record
		TTL json.RawMessage `json:"ttl"` // It may be a number.
	}
	if json.Unmarshal(line, &doc) != nil {
		return Record{}
	}
	doc.Elements = nil
	return doc.Record
}

// readLines sends the input to chunks as runs of complete lines.
func (p *importParts) readLines(input io.Reader, chunks chan<- []byte) error {
	lines := ingest.NewLines(charset.NewReader(input), nil, maxEscape*ingest.MaxRecordBytes)
	var chunk []byte
	for {
		switch line, err := lines.Line(); {
		case err == nil:
			chunk = append(chunk, line...)
		case errors.Is(err, io.EOF):
			return nil
		case ingest.IsBadLine(err):
			p.progress.reject(lines.Number(), err)
		default:
			return err
		}
		chunk = append(chunk, '\n')
		if !lines.Ready() {
			chunks <- chunk
			chunk = nil
		}
	}
}

// gather waits for input, then collects more until a request is nearly full or partDelay has
// passed. more is false once chunks is closed.
func gather(chunks <-chan []byte) (lines []byte, more bool) {
	lines, more = <-chunks
	due := time.After(partDelay)
	for more && len(lines)+ingest.BufferSize <= partBytes {
		var chunk []byte
		select {
		case chunk, more = <-chunks:
			lines = append(lines, chunk...)
		case <-due:
			return lines, true
		}
	}
	return lines, more
}

// send imports complete lines in as many requests as the proxy's limit requires.
func (p *importParts) send(ctx context.Context, lines []byte) error {
	for {
		end := bytes.LastIndexByte(lines[:min(len(lines), p.limit)], '\n')
		part := lines[:max(end, bytes.IndexByte(lines, '\n'))+1]
		count := int64(bytes.Count(part, []byte("\n")))
		// The blank line stops the node from taking a bad first line for a UTF-16 byte order mark.
		p.request.body = append([]byte("\n"), part...)
		switch err := p.client.sendBulk(ctx, p.request, p.progress, p.sent-1); {
		case exceedsProxyLimit(err) && count > 1:
			p.limit = len(part) / 2
			continue
		case exceedsProxyLimit(err):
			p.putRecord(ctx, part, err)
		case err != nil:
			return err
		}
		p.followParts(part)
		p.sent += count
		p.progress.relay(BulkLine{})
		lines = lines[len(part):]
		if len(lines) == 0 {
			return nil
		}
	}
}

// putRecord handles a single line that the proxy rejected with err. The raw value may still
// fit, because base64 and JSON escapes make a line larger than its value.
func (p *importParts) putRecord(ctx context.Context, line []byte, err error) {
	if rec, ok := exportedRecord(line); ok && p.canPut {
		opts := append(p.opts[:len(p.opts):len(p.opts)], ContentType(rec.ContentType))
		if rec.Expires != nil {
			opts = append(opts, TTL(max(time.Millisecond, time.Until(*rec.Expires))))
		}
		_, err = p.client.Put(ctx, rec.RawKey(), rec.RawValue(), opts...)
	}
	switch {
	case err == nil:
		p.progress.add(BulkLine{Read: 1, Stored: 1})
	case errors.Is(err, ErrPrecondition):
		p.progress.add(BulkLine{Read: 1, Existing: 1})
	default:
		p.progress.reject(p.sent+1, err)
	}
}

// exportedRecord parses a line, and reports whether it is an exported record that Put can store:
// a string in database 0.
func exportedRecord(line []byte) (rec Record, ok bool) {
	if !utf8.Valid(line) || strictjson.Decode(line, &rec) != nil {
		return rec, false
	}
	if rec.Type != "" || rec.Elements != nil || rec.Part != 0 || rec.More || rec.DB != 0 {
		return rec, false
	}
	rec.ContentType = cmp.Or(rec.ContentType, string(rec.ContentTypeB64))
	if rec.Value != nil {
		rec.ContentType = cmp.Or(rec.ContentType, "text/plain; charset=utf-8")
	}
	return rec, (rec.Key == nil) != (rec.KeyB64 == nil) && (rec.Value == nil) != (rec.ValueB64 == nil) && rec.TTL == "" && !rec.Deleted
}
