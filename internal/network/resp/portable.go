package resp

import "bytes"

// Replies travel between nodes in a portable form, because the node that computes one does not know
// the client's protocol version. It is RESP3, plus the distinctions that only RESP2 makes:
//
//   - *-1 is a null array.
//   - &n starts an array of n two-element arrays of scalars, which RESP2 flattens.
//   - @n starts a map of n pairs, each preceded by ^2, which RESP2 writes as an array of arrays.

const (
	pairsMarker      = '&'
	nestedMapMarker  = '@'
	nestedPairMarker = '^'
)

// encoded writes a reply that is in the portable form.
func (w *Writer) encoded(v *Value) {
	switch {
	case w.portable:
		w.Raw(v.data)
		for i := range v.items {
			w.Raw(v.items[i].data)
		}
	case v.kind == kindStrings:
		header := bytes.IndexByte(v.data, '\n') + 1
		w.transcode(v.data[:header], 0)
		w.data(v.data[header:])
	default:
		pending := w.transcode(v.data, 0)
		for i := range v.items {
			pending = w.transcode(v.items[i].data, pending)
		}
	}
}

// transcode writes a part of a reply. It starts with the pending bytes of a string that began in an earlier
// part, and returns how many are pending after it.
func (w *Writer) transcode(reply []byte, pending int) int {
	if pending > 0 {
		n := min(pending, len(reply))
		w.data(reply[:n])
		reply = reply[n:]
		pending -= n
		if w.Send != nil {
			w.FlushIfFull()
		}
	}
	flatten := 0 // array headers to drop
	for len(reply) > 0 {
		end := bytes.IndexByte(reply, '\n') + 1
		if end < len("_\r\n") {
			w.Raw(reply)
			return 0
		}
		marker := reply[0]
		line := reply[1 : end-2]
		n, _ := atoi(line)
		body := end
		if marker == '$' || marker == '=' {
			end += max(n, 0) + 2
			pending = max(0, end-len(reply))
			end -= pending
		}
		switch {
		case marker == '*' && string(line) == "-1":
			w.NullArray()
		case marker == pairsMarker:
			w.aggregate('*', n, 2*n)
			flatten = n
		case marker == nestedMapMarker:
			w.nestedMapHeader(n)
		case marker == nestedPairMarker:
			w.nestedPairHeader()
		case w.RESP3:
			w.data(reply[:end])
		case marker == '*' && flatten > 0:
			flatten--
		case marker == '_':
			w.Null()
		case marker == '%':
			w.Map(n)
		case marker == '~':
			w.Set(n)
		case marker == ',', marker == '(':
			w.Bulk(line)
		case marker == '#':
			w.Value(Bool(string(line) == "t"))
		case marker == '=' && end-body >= len("txt:\r\n"):
			w.Bulk(reply[body+len("txt:") : end-2])
		default:
			w.data(reply[:end])
		}
		reply = reply[end:]
		if w.Send != nil {
			w.FlushIfFull()
		}
	}
	return pending
}
