// Package seedid computes the IDs of a --data file that do not depend on how import parses it.
//
// A cluster skips a file if it has recorded any ID of it, and records all of them for other releases to find. An ID is a
// format and the SHA-256 of one form of the file:
//
//	bytes     the file as it is                          recorded since 0.13.0
//	text      decompressed, in UTF-8, with CR as LF      since 0.3.0; for JSON, until 0.11.0
//	unmarked  JSON text without byte order marks         since 0.12.0
//	records   indented JSON or arrays, a record a line   since 0.3.0
//
// server.Server.LoadOnce adds the ID of what import makes of the file. Only that one identifies the files that a release up
// to 0.12.0 converted in another way, such as an export of Consul. TestDataFileKeepsTheIDsOfAllReleases pins them.
//
// The rules here describe what clusters have stored. They must not follow changes to import, even though they repeat some of it.
package seedid

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

// headSize is how much of the text decides its forms.
const headSize = 64 << 10

// documentStart matches the JSON that has the form "records".
var documentStart = regexp.MustCompile(`^\s*(\[\s*(\{|\]?\s*$)|\{([^\n]*,)?[ \t\r]*\n\s*("|$))`)

// Of returns the distinct IDs of a file. It reads the file once, in constant memory, and fails only if it cannot.
func Of(path string) ([]string, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	format := formatOf(path)
	whole := sha256.New()
	input := io.TeeReader(charset.Sticky(file), whole)
	sums := []hash.Hash{whole}
	if forms, err := hashText(input, format); err == nil { // No release has loaded a damaged archive.
		sums = append(sums, forms...)
	}
	if _, err := io.Copy(io.Discard, input); err != nil { // It repeats a read error that hashText has met.
		return nil, err
	}
	var ids []string
	for _, sum := range sums {
		ids = append(ids, fmt.Sprintf("%s:%x", format, sum.Sum(nil)))
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

func formatOf(path string) client.Format {
	name := strings.ToLower(path)
	if extension := filepath.Ext(name); extension == ".gz" || extension == ".zst" {
		name = strings.TrimSuffix(name, extension)
	}
	switch filepath.Ext(name) {
	case ".csv", ".tsv":
		return client.CSV
	case ".ndjson", ".jsonl", ".json":
		return client.NDJSON
	}
	return client.Text
}

// hashText returns the hashes of a file's text, and of the forms that are made from the text.
func hashText(file io.Reader, format client.Format) ([]hash.Hash, error) {
	content, err := decompress(bufio.NewReader(file))
	if err != nil {
		return nil, err
	}
	buffered := bufio.NewReaderSize(charset.NewReader(content), headSize)
	markedHead, _ := buffered.Peek(headSize) // The next Read repeats any error.
	head := bytes.TrimLeft(markedHead, charset.Mark)
	marks := len(markedHead) - len(head)

	text := sha256.New()
	text.Write(markedHead[:marks])
	sums := []hash.Hash{text}
	writers := []io.Writer{text}
	if format == client.NDJSON && marks > 0 {
		unmarked := sha256.New()
		sums = append(sums, unmarked)
		writers = append(writers, unmarked)
	}
	if format == client.NDJSON && documentStart.Match(head) {
		records := sha256.New()
		sums = append(sums, records)
		writers = append(writers, &recordWriter{to: records})
	}

	var rest io.Reader = buffered
	if ingest.HasCRLineEnds(head) {
		rest = ingest.ConvertCR(buffered)
	}
	_, _ = buffered.Discard(marks) // They are buffered.
	_, err = io.Copy(io.MultiWriter(writers...), rest)
	return sums, err
}

func decompress(file *bufio.Reader) (io.Reader, error) {
	magic, _ := file.Peek(4) // The next Read repeats any error.
	isSkippableFrame := len(magic) == 4 && magic[0]>>4 == 5 && string(magic[1:]) == "\x2a\x4d\x18"
	switch {
	case bytes.HasPrefix(magic, []byte("\x1f\x8b")):
		return gzip.NewReader(file)
	case string(magic) == "\x28\xb5\x2f\xfd", isSkippableFrame:
		// With a concurrency of 1, the decoder starts no goroutines, and need not be closed.
		return zstd.NewReader(file, zstd.WithDecoderConcurrency(1))
	}
	return file, nil
}
