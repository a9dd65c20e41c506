package ingest

import (
	"bytes"
	"errors"
	"io"
	"strings"
)

// maxColumns is the number of fields of a row that are kept, so that a line of delimiters takes little memory.
const maxColumns = 1 << 16

// Errors that reject one row of a Table.
var (
	ErrAfterQuote = BadLine(errors.New("unexpected text after a closing quote"))
	ErrOpenQuote  = BadLine(errors.New("missing closing quote"))
)

// scanner splits lines into rows and fields, as in RFC 4180. It is the only code that interprets the quotes of a table.
// A quoted field may span lines, and its bytes are preserved. A quote inside an unquoted field is literal. Unlike
// encoding/csv, it recovers from a stray quote: if a field is not closed within the size limit, only its first line is rejected.
type scanner struct {
	lines         *Lines
	delimiter     byte
	literalQuotes bool
	trimSpaces    bool // spaces around a field are not part of it
	kept          int  // the most bytes of a row's text that are kept

	row      row
	inQuotes bool
	broken   brokenQuote
}

// brokenQuote is the last quoted field that spanned lines and turned out to be invalid.
type brokenQuote struct {
	line int64 // where the error was found
	err  error
}

// scan reads the next row. A blank line is a row without columns. The error is io.EOF, a BadLine or a read error. After
// ErrLongLine, the rest of that line is unread.
func (s *scanner) scan() error {
	piece, ends, err := s.lines.piece()
	s.row = row{line: s.lines.number, text: Reuse(s.row.text), ends: s.row.ends[:0]}
	s.inQuotes = false
	switch {
	case err != nil:
		return err
	case !ends:
		return ErrLongLine
	case Blank(piece):
		s.row.endsInLF = bytes.HasSuffix(piece, []byte{'\n'})
		return nil
	}
	s.row.isComment = piece[0] == '#'
	if err := s.feed(piece); err != nil || !s.inQuotes {
		return err
	}
	return s.readContinuation(s.lines.most - len(piece))
}

// readContinuation reads the remaining lines of a row whose first line ended inside quotes. most limits the
// remaining bytes. If the quoting turns out to be invalid, the input is rewound to the row's second line.
//
// Even with hostile input, no line is parsed more than twice. If a rewound line ends inside quotes again, its row
// would continue like the broken one, so it gets the same error without reading on.
func (s *scanner) readContinuation(most int) error {
	if s.row.line < s.broken.line {
		return s.broken.err
	}
	start := s.lines.hold()
	for s.inQuotes {
		piece, _, err := s.lines.next()
		switch {
		case errors.Is(err, io.EOF), err == nil && s.lines.held-start.held > most:
			err = ErrOpenQuote
		case err == nil:
			err = s.feed(piece)
		}
		if err != nil {
			s.broken = brokenQuote{s.lines.number, err}
			s.lines.rewind(start)
			return err
		}
	}
	s.lines.release(start)
	s.row.isMultiline = true
	return nil
}

// feed adds one line to the current row.
func (s *scanner) feed(line []byte) error {
	s.row.endsInLF = bytes.HasSuffix(line, []byte{'\n'})
	for {
		var err error
		if !s.inQuotes {
			line = s.startField(line)
		}
		if s.inQuotes {
			line, err = s.quotedField(line)
		} else {
			line, err = s.unquotedField(line)
		}
		if err != nil || len(line) == 0 {
			return err
		}
		line = line[1:] // the delimiter
	}
}

// startField returns a field without its opening quote, if it has one, and the rest of its line.
func (s *scanner) startField(line []byte) []byte {
	text := s.skipSpaces(line)
	isSpaced := len(text) < len(line)
	isBlank := len(text) == 0 || text[0] == s.delimiter || text[0] == '\r' || text[0] == '\n'
	if s.row.columns > 0 && !isBlank {
		s.row.hasSpaced = s.row.hasSpaced || isSpaced
		s.row.hasUnspaced = s.row.hasUnspaced || !isSpaced
	}
	// TSV is often written without quoting, so there a quote must be the first character.
	isInside := isSpaced && s.delimiter == '\t' && !s.trimSpaces
	if len(text) == 0 || text[0] != '"' || s.literalQuotes || isInside {
		return line
	}
	s.inQuotes = true
	s.row.hasQuotes = true
	s.row.hasSpacedQuote = s.row.hasSpacedQuote || isSpaced
	return text[1:]
}

func (s *scanner) skipSpaces(text []byte) []byte {
	for len(text) > 0 && text[0] == ' ' && s.delimiter != ' ' {
		text = text[1:]
	}
	return text
}

// unquotedField reads a field. The rest of the line is empty, or starts with the delimiter.
func (s *scanner) unquotedField(line []byte) (rest []byte, err error) {
	field := line
	if end := bytes.IndexByte(line, s.delimiter); end >= 0 {
		field = line[:end]
		rest = line[end:]
	} else {
		field = trimEnd(field)
	}
	if bytes.IndexByte(field, '\r') >= 0 {
		return nil, ErrReturn
	}
	if quote := bytes.IndexByte(field, '"'); quote > 0 && strings.IndexByte(Delimiters, field[quote-1]) >= 0 && !s.literalQuotes {
		s.row.hasForeignQuote = true
	}
	if s.trimSpaces {
		field = bytes.Trim(field, " ")
	}
	s.add(field)
	s.row.endField()
	return rest, nil
}

// quotedField reads a field up to its closing quote or the end of the line, and returns the rest like unquotedField.
func (s *scanner) quotedField(line []byte) (rest []byte, err error) {
	for s.inQuotes {
		text, after, found := bytes.Cut(line, []byte{'"'})
		s.add(text)
		switch {
		case !found:
			return nil, nil
		case len(after) > 0 && after[0] == '"':
			s.add(after[:1])
			line = after[1:]
		default:
			s.inQuotes = false
			line = after
		}
	}
	s.row.endField()
	rest = s.skipSpaces(line)
	s.row.hasSpacedQuote = s.row.hasSpacedQuote || len(rest) < len(line)
	switch {
	case len(trimEnd(rest)) == 0:
		return nil, nil
	case rest[0] == '\r':
		return nil, ErrReturn
	case rest[0] != s.delimiter:
		s.row.hasForeignQuote = strings.IndexByte(Delimiters, rest[0]) >= 0
		return nil, ErrAfterQuote
	}
	return rest, nil
}

// add appends text to the current field.
func (s *scanner) add(text []byte) {
	if len(text) > 0 {
		s.row.filled = s.row.columns + 1
	}
	s.row.text = append(s.row.text, text[:min(len(text), s.kept-len(s.row.text))]...)
}
