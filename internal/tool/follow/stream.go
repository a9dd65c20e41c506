package follow

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"
)

const (
	// maxUnitBytes bounds the memory for a command or transaction. No node accepts a larger one.
	maxUnitBytes = 128 << 20
	// argOverhead is what an argument counts beyond its length.
	argOverhead = 32
)

var errMalformedStream = errors.New("the replication stream is malformed")

// unit is a command or a transaction of the source, which is applied atomically.
type unit struct {
	ops    []op
	keys   []key // The commands name these keys.
	writes int   // This counts the source's commands.
	bytes  int
	// flush is the database to empty after ops, namespace.All, or nil. It divides a transaction.
	flush   *int
	arrived time.Time

	// The stream has this offset and selected database after the unit.
	offset int64
	db     int
}

// streamReader divides a replication stream into units.
type streamReader struct {
	translator
	in      *bufio.Reader
	arrival func() time.Time // It returns when the bytes that were read last had arrived.
	offset  int64
	inMulti bool
}

func (r *streamReader) next() (unit, error) {
	var u unit
	for {
		args, err := r.command(&u)
		if err != nil {
			return u, err
		}
		u.arrived = r.arrival()
		args[0] = bytes.ToUpper(args[0])
		switch string(args[0]) {
		case "MULTI":
			r.inMulti = true
		case "EXEC":
			r.inMulti = false
		default:
			if err := r.translate(&u, args); err != nil {
				return u, cannotApply(newOp(r.db, args), err)
			}
		}
		if !r.inMulti || u.flush != nil {
			u.offset = r.offset
			u.db = r.db
			return u, nil
		}
	}
}

// command reads a command with at least a name, and adds its size to u.
func (r *streamReader) command(u *unit) ([][]byte, error) {
	count, err := r.header('*')
	if err != nil {
		return nil, err
	}
	if count == 0 {
		return nil, errMalformedStream
	}
	args := make([][]byte, 0, min(count, 16))
	for range count {
		size, err := r.header('$')
		if err != nil {
			return nil, err
		}
		if size > maxUnitBytes-u.bytes {
			return nil, cannotApply(newOp(r.db, args), fmt.Errorf("its transaction exceeds %d MiB", maxUnitBytes>>20))
		}
		u.bytes += size + argOverhead
		arg := make([]byte, size+len("\r\n"))
		if _, err := io.ReadFull(r.in, arg); err != nil {
			return nil, err
		}
		if string(arg[size:]) != "\r\n" {
			return nil, errMalformedStream
		}
		r.offset += int64(len(arg))
		args = append(args, arg[:size])
	}
	return args, nil
}

func (r *streamReader) header(kind byte) (int, error) {
	line, err := r.in.ReadSlice('\n')
	if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
		return 0, err
	}
	r.offset += int64(len(line))
	n, err := strconv.Atoi(string(bytes.TrimSpace(line[1:])))
	if err != nil || line[0] != kind || n < 0 {
		return 0, errMalformedStream
	}
	return n, nil
}
