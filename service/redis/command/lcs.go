package command

import (
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// lcsOptions holds the options of LCS, which finds the longest common subsequence of two values.
type lcsOptions struct {
	length, index, withLength bool
	least                     int64 // MINMATCHLEN: shorter matches are omitted from the reply
}

func parseLCS(args [][]byte) (o lcsOptions, err error) {
	for len(args) > 0 {
		word := strings.ToUpper(string(args[0]))
		args = args[1:]
		switch {
		case word == "LEN":
			o.length = true
		case word == "IDX":
			o.index = true
		case word == "WITHMATCHLEN":
			o.withLength = true
		case word == "MINMATCHLEN" && len(args) > 0:
			if o.least, err = ParseInt(args[0]); err != nil {
				return o, err
			}
			args = args[1:]
		default:
			return o, ErrSyntax
		}
	}
	if o.length && o.index {
		return o, resp.Error("ERR If you want both the length and indexes, please just use IDX.")
	}
	return o, nil
}

func lcs(ks Keyspace, args [][]byte) resp.Value {
	first := ks.Get(args[1])
	second := ks.Get(args[2])
	if notString(first) || notString(second) {
		return resp.Fail(resp.Error("ERR The specified keys must contain string values"))
	}
	o, err := parseLCS(args[3:])
	if err != nil {
		return resp.Fail(err)
	}
	a := valueOf(first)
	b := valueOf(second)
	size := 4 * (len(a) + 1) * (len(b) + 1)
	if size > maxString {
		return resp.Fail(resp.Error("ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len"))
	}
	if err := ks.Reserve(size); err != nil {
		return resp.Fail(err)
	}
	table := commonLengths(a, b)
	length := int64(table[len(table)-1])
	if o.length {
		return resp.Int(length)
	}
	runs := commonRuns(a, b, table)
	if !o.index {
		text := make([]byte, 0, length)
		for _, m := range slices.Backward(runs) {
			text = append(text, a[m.a:m.a+m.length]...)
		}
		return resp.Bulk(text)
	}
	var matches []resp.Value
	for _, m := range runs {
		if int64(m.length) < o.least {
			continue
		}
		match := []resp.Value{
			resp.Array(resp.Int(m.a), resp.Int(m.a+m.length-1)),
			resp.Array(resp.Int(m.b), resp.Int(m.b+m.length-1)),
		}
		if o.withLength {
			match = append(match, resp.Int(m.length))
		}
		matches = append(matches, resp.Array(match...))
	}
	return resp.Map(resp.String("matches"), resp.Array(matches...), resp.String("len"), resp.Int(length))
}

// commonLengths builds the dynamic programming table for LCS. Element i*(len(b)+1)+j is the length of the
// longest common subsequence of a[:i] and b[:j].
func commonLengths(a, b []byte) []uint32 {
	width := len(b) + 1
	table := make([]uint32, (len(a)+1)*width)
	for i := range a {
		above := table[i*width : (i+1)*width]
		row := table[(i+1)*width : (i+2)*width]
		for j := range b {
			if a[i] == b[j] {
				row[j+1] = above[j] + 1
			} else {
				row[j+1] = max(above[j+1], row[j])
			}
		}
	}
	return table
}

// matching is a run of bytes that occurs in both values: at offset a in the first, and offset b in the second.
type matching struct{ a, b, length int }

// commonRuns returns the contiguous runs that make up the longest common subsequence, in reverse order. If
// several subsequences are equally long, it picks the same one as Redis.
func commonRuns(a, b []byte, table []uint32) (runs []matching) {
	width := len(b) + 1
	i := len(a)
	j := len(b)
	for i > 0 && j > 0 {
		length := 0
		for ; i > 0 && j > 0 && a[i-1] == b[j-1]; i, j = i-1, j-1 {
			length++
		}
		switch {
		case length > 0:
			runs = append(runs, matching{i, j, length})
		case table[(i-1)*width+j] > table[i*width+j-1]:
			i--
		default:
			j--
		}
	}
	return runs
}
