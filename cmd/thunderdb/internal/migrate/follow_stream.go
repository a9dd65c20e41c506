package migrate

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/validate"
)

const (
	// maxCommandBytes bounds the memory for the values of a command.
	maxCommandBytes = 128 << 20
	// argOverhead is what an argument counts beyond its length.
	argOverhead = 32
	// A batch takes further transactions until it has one of these sizes.
	batchWrites = 4000
	batchBytes  = 2 << 20
	// maxBatchBytes ends a batch even inside a transaction. No node accepts one of that size.
	maxBatchBytes = 64 << 20
)

var (
	errMalformedStream = errors.New("the replication stream is malformed")
	errHugeCommand     = fmt.Errorf("the command exceeds %d MiB", maxCommandBytes>>20)
)

// unit is a command of the source, or a part of a long one. It is the least that a commit applies.
type unit struct {
	effect
	ops     []op
	refusal error // If it is set, ops cannot be applied.
	// flush is the database to empty, namespace.All, or nil. It divides a transaction.
	flush   *int
	arrived time.Time

	continued bool // The next unit belongs to the same transaction or command.
	partial   bool // The next unit belongs to the same command, so the stream cannot resume here.
	// The stream has this offset and selected database after the command.
	offset int64
	db     int
}

// needsWriter reports whether a unit cannot result from expiry, eviction or a read.
func (u *unit) needsWriter() bool {
	deletesFields := len(u.ops) > 0 && u.ops[0].args[0] == "HDEL"
	return len(u.outputs) > 0 && !deletesFields
}

// streamReader divides a replication stream into units.
type streamReader struct {
	translator
	in      *bufio.Reader
	arrival func() time.Time // It returns when the bytes that were read last had arrived.
	offset  int64
	inMulti bool
}

// readBatch waits for a command or transaction, and adds those that are waiting. After an error, it returns the
// complete ones before it. Only the last unit can have a flush.
func readBatch(stream *streamReader, waiting func() bool) (units []unit, err error) {
	var writes, size, complete int
	for {
		next, nextSize, err := stream.next()
		if err != nil {
			return units[:complete], err
		}
		units = append(units, next...)
		size += nextSize
		for _, u := range next {
			writes += len(u.outputs) + len(u.removed)
		}
		last := units[len(units)-1]
		if last.flush != nil || size >= maxBatchBytes {
			return units, nil
		}
		if last.continued {
			continue
		}
		complete = len(units)
		if writes >= batchWrites || size >= batchBytes || !waiting() {
			return units, nil
		}
	}
}

// next reads a command, and returns its size and at least one unit.
func (r *streamReader) next() (units []unit, size int, err error) {
	args, size, err := r.command()
	if err != nil {
		return nil, 0, err
	}
	args[0] = strings.ToUpper(args[0])
	if isOneOf(args[0], "MULTI", "EXEC") {
		r.inMulti = args[0] == "MULTI"
	}
	o := call(r.db, args...)
	arrived := r.arrival()
	if units, err = r.translate(o, arrived.UnixMilli()); err != nil {
		return nil, 0, cannotApply(o, err)
	}
	if len(units) == 0 {
		units = []unit{{}}
	}
	for i := range units {
		u := &units[i]
		if size > maxCommandBytes && len(u.ops) > 0 {
			u.refusal = errHugeCommand
			u.pop = nil
		}
		if u.refusal != nil && !r.skip {
			return nil, 0, unstorableError{cannotApply(o, u.refusal)}
		}
		u.arrived = arrived
		u.partial = i < len(units)-1
		u.continued = u.partial || r.inMulti
		u.offset = r.offset
		u.db = r.db
	}
	return units, size, nil
}

// command reads a command with at least a name. Beyond maxCommandBytes, it truncates the arguments that are too
// long to be keys.
func (r *streamReader) command() (args []string, size int, err error) {
	count, err := r.header('*')
	if err != nil {
		return nil, 0, err
	}
	if count == 0 {
		return nil, 0, errMalformedStream
	}
	args = make([]string, 0, min(count, 16))
	for range count {
		length, err := r.header('$')
		if err != nil {
			return nil, 0, err
		}
		size += min(length, maxCommandBytes) + argOverhead
		kept := length
		if size > maxCommandBytes {
			kept = min(length, validate.MaxKey+1)
		}
		arg, err := r.argument(length, kept)
		if err != nil {
			return nil, 0, err
		}
		args = append(args, arg)
	}
	return args, size, nil
}

// argument reads a bulk string of a length, and returns its first kept bytes.
func (r *streamReader) argument(length, kept int) (string, error) {
	const terminator = "\r\n"
	arg := make([]byte, kept+len(terminator))
	if _, err := io.ReadFull(r.in, arg[:kept]); err != nil {
		return "", err
	}
	if _, err := r.in.Discard(length - kept); err != nil {
		return "", err
	}
	if _, err := io.ReadFull(r.in, arg[kept:]); err != nil {
		return "", err
	}
	if string(arg[kept:]) != terminator {
		return "", errMalformedStream
	}
	r.offset += int64(length + len(terminator))
	return string(arg[:kept]), nil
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
