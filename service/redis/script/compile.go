package script

import (
	"bytes"
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/parse"

	"github.com/thunderdb/thunderdb/internal/network/resp"
)

const (
	// MaxSource is the size limit of a script in bytes.
	MaxSource = 512 << 10
	// maxCompileCost is about half a second.
	maxCompileCost = 100_000_000
	// costPerByte is the cost of parsing, and costPerStep the cost that equals one instruction.
	costPerByte, costPerStep = 50, 5

	chunkName = "user_script"
)

// Program is a compiled script. It is immutable and safe for concurrent use.
type Program struct {
	Source []byte
	SHA    string // of Source, in lower-case hexadecimal
	// NoWrites is set by the no-writes flag of the script's shebang line.
	NoWrites bool
	// Large is set if compiling takes more than a few milliseconds.
	Large bool

	proto *lua.FunctionProto
}

// Compile compiles a script. Its errors are error replies.
func Compile(source []byte) (*Program, error) {
	body, noWrites, err := parseShebang(string(source))
	if err != nil {
		return nil, err
	}
	proto, cost, err := compileChunk(body, chunkName, maxCompileCost)
	if err != nil {
		return nil, resp.Error("ERR Error compiling script (new function): " + oneLine(err.Error()))
	}
	return &Program{Source: bytes.Clone(source), SHA: sha1Hex(source), NoWrites: noWrites, Large: cost > maxCompileCost/100, proto: proto}, nil
}

func sha1Hex(data []byte) string {
	sum := sha1.Sum(data)
	return hex.EncodeToString(sum[:])
}

// parseShebang blanks a first line such as "#!lua flags=no-writes".
func parseShebang(source string) (body string, noWrites bool, err error) {
	if !strings.HasPrefix(source, "#!") {
		return source, false, nil
	}
	line, _, found := strings.Cut(source, "\n")
	if !found {
		return "", false, resp.Error("ERR Invalid script shebang")
	}
	fields := strings.Fields(line)
	if fields[0] != "#!lua" {
		return "", false, resp.Error("ERR Unexpected engine in script shebang: " + fields[0])
	}
	for _, option := range fields[1:] {
		flags, ok := strings.CutPrefix(option, "flags=")
		if !ok {
			return "", false, resp.Error("ERR Unknown lua shebang option: " + option)
		}
		for flag := range strings.SplitSeq(flags, ",") {
			switch flag {
			case "no-writes":
				noWrites = true
			case "", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys":
			default:
				return "", false, resp.Error("ERR Unexpected flag in script shebang: " + flag)
			}
		}
	}
	return source[len(line):], noWrites, nil
}

// compileChunk cannot be interrupted, so it estimates the compiler's work first and fails if that
// exceeds maxCost.
func compileChunk(source, name string, maxCost int) (proto *lua.FunctionProto, cost int, err error) {
	if len(source) > MaxSource {
		return nil, 0, errors.New("the script exceeds the size limit of 512 KiB")
	}
	r := rewriter{maxCost: maxCost, fn: &functionScope{constants: map[string]bool{}}}
	defer func() {
		cost = r.cost
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%s:%d: %v", name, r.line, cause)
		}
	}()
	r.charge(len(source) * costPerByte)
	chunk, err := parse.Parse(strings.NewReader(normalize(source)), name)
	if e, ok := errors.AsType[*parse.Error](err); ok {
		if e.Pos.Line == parse.EOF {
			e.Pos.Line = strings.Count(source, "\n") + 1
			e.Token = "<eof>"
		}
		err = fmt.Errorf("%s:%d: %s near '%.80s'", name, e.Pos.Line, e.Message, unalias(e.Token))
	}
	if err == nil {
		proto, err = lua.Compile(r.block(chunk), name)
	}
	if e, ok := errors.AsType[*lua.CompileError](err); ok {
		err = fmt.Errorf("%s:%d: %s", name, e.Line, e.Message)
	}
	if err == nil {
		link(proto)
		shrink(proto)
	}
	return proto, r.cost, err
}

// placeholderPrefix marks the string constants that link replaces. Scripts cannot guess it.
var placeholderPrefix = fmt.Sprintf("%x%x:", rand.Uint64(), rand.Uint64())

// link replaces placeholders by the operators they name. As constants, operators are cheap to load
// and out of a script's reach.
func link(proto *lua.FunctionProto) {
	proto.IsVarArg &^= lua.VarArgNeedsArg // the rewriter provides a metered arg table
	for i, constant := range proto.Constants {
		if name, ok := strings.CutPrefix(constant.String(), placeholderPrefix); ok {
			proto.Constants[i] = operators[name]
		}
	}
	for _, inner := range proto.FunctionPrototypes {
		link(inner)
	}
}

// shrink releases the spare capacity that the compiler leaves in each function, about 16 KiB.
func shrink(proto *lua.FunctionProto) {
	proto.Code = slices.Clone(proto.Code)
	proto.Constants = slices.Clone(proto.Constants)
	proto.FunctionPrototypes = slices.Clone(proto.FunctionPrototypes)
	proto.DbgSourcePositions = slices.Clone(proto.DbgSourcePositions)
	proto.DbgLocals = slices.Clone(proto.DbgLocals)
	proto.DbgCalls = slices.Clone(proto.DbgCalls)
	proto.DbgUpvalues = slices.Clone(proto.DbgUpvalues)
	for _, inner := range proto.FunctionPrototypes {
		shrink(inner)
	}
}
