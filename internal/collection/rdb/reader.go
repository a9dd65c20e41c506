package rdb

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/collection"
)

const (
	headerSize = len("REDIS0010")
	// SniffSize is the number of bytes that [IsFile] needs.
	SniffSize = headerSize + 1
)

// Kind is what an Item holds.
type Kind int

// The kinds. Except for a Key, the item's Key is a name for messages, and its Value is rejected.
const (
	Key Kind = iota
	FunctionLibrary
	ModuleData // data of a module that is not the value of a key
)

// Item is a key of a file, or other data.
type Item struct {
	Kind     Kind
	DB       int
	Key      []byte
	Expires  int64 // in Unix milliseconds; 0 if the key has no TTL
	Value    Value
	Withheld bool // a server has refused to send the value, so it is rejected
}

// The reasons why a file may be incomplete or stale.
var (
	ErrAOFBase        = errors.New("this snapshot is the base of an append-only file (AOF), and lacks the writes that followed it")
	ErrImportingSlots = errors.New("the server was receiving slots, whose keys may be incomplete or stale in this snapshot")
)

// parseHeader returns a file's version.
func parseHeader(header []byte) (version int, valkey, ok bool) {
	digits, redis := bytes.CutPrefix(header, []byte("REDIS"))
	digits, valkey = bytes.CutPrefix(digits, []byte("VALKEY"))
	n, err := strconv.ParseUint(string(digits), 10, 16)
	return int(n), valkey, (redis || valkey) && err == nil && n > 0 && len(header) == headerSize
}

// IsFile reports whether data starts like an RDB file, and unlike any text.
func IsFile(data []byte) bool {
	if len(data) < SniffSize {
		return false
	}
	_, _, ok := parseHeader(data[:headerSize])
	return ok && data[headerSize] >= opFunction
}

// ReadFile calls visit for each item of a file, and stops at its first error. visit need not read the value. It calls
// incomplete with [ErrAOFBase] or [ErrImportingSlots] if they apply, and stops unless that returns nil. The checksum is
// verified last, so a caller that must not act on a damaged file reads it twice.
func ReadFile(in io.Reader, visit func(*Item) error, incomplete func(reason error) error) error {
	r := fileReader{decoder: decoder{in: in, buf: make([]byte, 0, bufferSize)}, visit: visit, incomplete: incomplete, modules: map[string]bool{}}
	r.header()
	for code := r.byte(); r.ok() && code != opEOF; code = r.byte() {
		r.rejected = nil
		r.read(code)
	}
	r.footer()
	return r.err
}

type fileReader struct {
	decoder
	visit      func(*Item) error
	incomplete func(reason error) error
	version    int
	isAOF      bool            // commands may follow the snapshot
	modules    map[string]bool // the names of the ModuleData so far
	next       Item            // has the database and expiry of the next key
}

func (r *fileReader) header() {
	var ok bool
	header := r.bytes(uint64(headerSize))
	r.version, r.valkey, ok = parseHeader(header)
	if _, truncated := errors.AsType[*FormatError](r.err); !ok && (r.ok() || truncated) {
		r.err = &FormatError{0, fmt.Sprintf("not an RDB file: it starts with %q instead of REDIS or VALKEY and a version", header)}
	}
}

// read reads what follows an opcode or type byte.
func (r *fileReader) read(code byte) {
	switch code {
	case opSelectDB:
		r.next.DB = int(min(r.length(), math.MaxInt32))
	case opExpire:
		r.next.Expires = max(1, 1000*signed(r.littleEndian(4), 32))
	case opExpireMillis:
		r.next.Expires = max(1, r.millis())
	case opFrequency:
		r.byte()
	case opIdle, opFlashLRU, opSlot:
		r.length()
	case opResizeDB:
		r.skipLengths(2)
	case opSlotInfo:
		r.skipLengths(3)
	case opAux:
		name := string(r.string())
		value := string(r.string())
		if (name == "aof-base" || name == "aof-preamble") && value == "1" {
			r.isAOF = true
			r.doubt(ErrAOFBase)
		}
	case opModuleAux:
		if name, isEmpty := r.moduleAux(); !isEmpty {
			r.deliverModuleData(name, "the global data of modules, such as search indexes, is not supported")
		}
	case opFunction:
		r.deliver(Library(LibraryName(r.string())))
	default:
		r.readSpecific(code)
	}
}

// readSpecific is read for the numbers that differ between Redis and Valkey, and for keys.
func (r *fileReader) readSpecific(code byte) {
	switch {
	case r.valkey && code == opSlotImport:
		r.string() // the job
		r.repeat(func() { r.skipLengths(2) })
		r.doubt(ErrImportingSlots)
	case !r.valkey && code == opTemplate:
		r.defineTemplate()
	case !r.valkey && isAttribute(code):
		r.skipAttribute(code)
		r.deliverModuleData("key attributes", "the module metadata and no-evict flags of keys are not supported")
	case code >= opFlashLRU:
		r.fail("opcode %d of RDB version %d is not supported; unless the file is damaged, import the running server instead", code, r.version)
	default:
		r.key(code)
	}
}

func (r *fileReader) doubt(reason error) {
	if r.ok() {
		r.err = r.incomplete(reason)
	}
}

// deliverModuleData delivers one item for each name.
func (r *fileReader) deliverModuleData(name, reason string) {
	if !r.modules[name] {
		r.modules[name] = true
		r.deliver(&Item{Kind: ModuleData, Key: []byte(name), Value: Rejected(reason)})
	}
}

func (r *fileReader) key(code byte) {
	value, known := r.value(code)
	// After this type, Redis and Valkey use the same numbers for different things.
	if !known || (r.valkey && code > typeValkeyHashTTL) {
		r.fail("key %.128q has type %d of RDB version %d, which is not supported; unless the file is damaged, "+
			"delete the key or import the running server, which skips it", r.string(), code, r.version)
		return
	}
	r.next.Key = r.string()
	r.next.Value = value
	r.deliver(&r.next)
	if r.next.Value.read != nil {
		_ = r.next.Value.Read(func(collection.Element) error { return nil }) // r.err has any fatal error
	}
	if damaged, ok := errors.AsType[*FormatError](r.err); ok && r.next.Key != nil {
		damaged.Problem += fmt.Sprintf(" (in key %.128q)", r.next.Key)
	}
	r.next = Item{DB: r.next.DB}
}

func (r *fileReader) deliver(item *Item) {
	if r.ok() {
		err := r.visit(item)
		r.err = cmp.Or(r.err, err)
	}
}

// Library returns the item for a function library.
func Library(name []byte) *Item {
	return &Item{Kind: FunctionLibrary, Key: name, Value: Rejected("FUNCTION is not supported; use EVAL")}
}

// LibraryName returns the name in a library's first line, such as "#!lua name=mylib".
func LibraryName(code []byte) []byte {
	line, _, _ := bytes.Cut(code, []byte("\n"))
	for word := range bytes.FieldsSeq(line) {
		if name, ok := bytes.CutPrefix(word, []byte("name=")); ok {
			return name
		}
	}
	return nil
}

// Rejected returns a value whose Read fails with a [Rejection].
func Rejected(reason string) Value {
	return Value{collection.Unknown, &decoder{rejected: Rejection(reason)}, func(*decoder) {}}
}

func (r *fileReader) footer() {
	if r.version >= firstChecksumVersion {
		want := r.checksum()
		stored := r.littleEndian(8)
		if stored != want && stored != 0 { // 0 is rdbchecksum no
			r.fail("wrong checksum: the file is damaged")
		}
	}
	// redis-cli --rdb - leaves the marker of a diskless transfer, 40 hex digits.
	const markerSize = 40
	end := r.position()
	var rest []byte
	for len(rest) <= markerSize && r.more() {
		rest = append(rest, r.byte())
	}
	_, err := hex.DecodeString(string(rest))
	isMarker := len(rest) == markerSize && err == nil
	if !r.ok() || len(rest) == 0 || isMarker {
		return
	}
	hasCommands := rest[0] == '*' || rest[0] == '#'
	if hasCommands && r.isAOF { // The caller has accepted ErrAOFBase.
		return
	}
	if hasCommands {
		r.err = &FormatError{end, "commands follow the snapshot: this is an append-only file (AOF); save an RDB file instead"}
	} else {
		r.err = &FormatError{end, "unexpected data after the end of the snapshot"}
	}
}
