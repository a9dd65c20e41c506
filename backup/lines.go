package backup

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
)

const (
	// headBytes covers the key and the database at the start of a record, even if each byte of the key is escaped.
	headBytes = 8 << 10
	// continuedSuffix ends each line of an export that the next one continues.
	continuedSuffix = `,"more":true}` + "\n"
)

// exportLines copies the lines of an export, without holding a long one in memory.
type exportLines struct {
	from       *bufio.Reader
	partitions int
	// skipThrough is the last record that an earlier export has delivered. It is nil once that is passed.
	skipThrough *record
	// head and tail are the start and the end of the latest line.
	head, tail []byte
}

func newExportLines(records io.Reader, partitions int) *exportLines {
	return &exportLines{from: bufio.NewReaderSize(records, 64<<10), partitions: partitions}
}

// copyNext copies a line, and returns its length. It returns io.EOF at the end of a complete export.
func (l *exportLines) copyNext(to io.Writer) (int, error) {
	for {
		piece, err := l.from.ReadSlice('\n')
		if errors.Is(err, io.EOF) && len(piece) == 0 {
			return 0, io.EOF
		}
		if err := readFailure(err); err != nil {
			return 0, err
		}
		l.head = append(l.head[:0], piece[:min(len(piece), headBytes)]...)
		repeated, err := l.repeated()
		if err != nil {
			return 0, err
		}
		if !repeated {
			l.skipThrough = nil
			return l.copyFrom(piece, to)
		}
		if _, err := l.copyFrom(piece, io.Discard); err != nil {
			return 0, err
		}
	}
}

// repeated reports whether an earlier export has passed the key of the latest line.
func (l *exportLines) repeated() (bool, error) {
	if l.skipThrough == nil {
		return false, nil
	}
	at, ok := l.place()
	if !ok {
		return false, fmt.Errorf("%w: record %.100q has no readable key", errNotResumable, l.head)
	}
	return at.compare(l.skipThrough) <= 0, nil
}

// copyFrom copies the line whose first piece has been read.
func (l *exportLines) copyFrom(piece []byte, to io.Writer) (size int, err error) {
	end := func(b []byte) []byte { return b[max(0, len(b)-len(continuedSuffix)):] }
	for {
		size += len(piece)
		l.tail = append(append(l.tail[:0], end(l.tail)...), end(piece)...)
		if _, err := to.Write(piece); err != nil || piece[len(piece)-1] == '\n' {
			return size, err
		}
		piece, err = l.from.ReadSlice('\n')
		if err := readFailure(err); err != nil {
			return size, err
		}
	}
}

// readFailure explains an error of reading a piece of a line.
func readFailure(err error) error {
	switch {
	case err == nil, errors.Is(err, bufio.ErrBufferFull):
		return nil
	case errors.Is(err, io.EOF):
		return errors.New("the export was truncated in the middle of a record")
	}
	return fmt.Errorf("read the node's export: %w", err)
}

// endsRecord reports whether the latest line is the last of its record.
func (l *exportLines) endsRecord() bool { return !bytes.HasSuffix(l.tail, []byte(continuedSuffix)) }

// place returns the partition and the key of the latest line. An export writes the key and the database first.
func (l *exportLines) place() (record, bool) {
	tokens := json.NewDecoder(bytes.NewReader(l.head))
	_, err := tokens.Token() // the opening brace
	var end int64
	for err == nil {
		var name json.Token
		name, err = tokens.Token()
		if name != "key" && name != "key_b64" && name != "db" {
			break
		}
		_, err = tokens.Token()
		end = tokens.InputOffset()
	}
	if err != nil {
		return record{}, false
	}
	at, err := parseRecord(slices.Concat(l.head[:end], []byte("}")), l.partitions)
	return at, err == nil
}
