package seedid

import "io"

// recordWriter passes on each value of JSON, or each element of a top-level array, as one line without white space. It
// does not check the syntax, and so need not hold a value in memory.
type recordWriter struct {
	to  io.Writer
	out []byte // reused by each Write

	inArray  bool
	inRecord bool // the current line has begun
	depth    int  // open brackets in the current record
	inString bool
	escaped  bool // the last byte was a backslash that starts an escape
}

// Write implements io.Writer.
func (w *recordWriter) Write(p []byte) (int, error) {
	w.out = w.out[:0]
	for _, c := range p {
		if w.inString {
			w.addToString(c)
		} else {
			w.add(c)
		}
	}
	_, err := w.to.Write(w.out)
	return len(p), err
}

func (w *recordWriter) addToString(c byte) {
	w.out = append(w.out, c)
	w.inString = w.escaped || c != '"'
	w.escaped = !w.escaped && c == '\\'
	if !w.inString {
		w.endValue()
	}
}

func (w *recordWriter) add(c byte) {
	const ctrlZ = 0x1a
	isOutside := w.depth == 0
	switch {
	case c == ' ', c == '\t', c == '\r', c == '\n', c == ctrlZ, isOutside && c == ',':
		w.endValue()
		return
	case isOutside && c == ']', isOutside && c == '[' && !w.inArray:
		w.endValue()
		w.inArray = c == '['
		return
	}
	w.out = append(w.out, c)
	w.inRecord = true
	switch c {
	case '"':
		w.inString = true
	case '{', '[':
		w.depth++
	case '}', ']':
		w.depth--
		w.endValue()
	}
}

// endValue ends the line if the value was a whole record.
func (w *recordWriter) endValue() {
	if w.inRecord && w.depth == 0 {
		w.out = append(w.out, '\n')
		w.inRecord = false
	}
}
