package command

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"strings"

	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// Spec describes a command's syntax.
type Spec struct {
	Name    string // in lower case; a subcommand is written as object|encoding
	Arity   int    // the number of arguments including the name; -n means at least n
	Keys    Keys
	Summary string // for COMMAND DOCS
}

// Keys says which arguments are keys, as COMMAND INFO does. A negative Last counts from the end.
// The zero value means none.
type Keys struct {
	First, Last, Step int
	// CountAt is the position of a numkeys argument that further keys follow, or 0.
	CountAt int
	// Streams is set if the keys follow the STREAMS option, as in XREAD.
	Streams bool
}

var (
	oneKey     = Keys{First: 1, Last: 1, Step: 1}
	twoKeys    = Keys{First: 1, Last: 2, Step: 1}
	allKeys    = Keys{First: 1, Last: -1, Step: 1}
	allButLast = Keys{First: 1, Last: -2, Step: 1}
	keyPairs   = Keys{First: 1, Last: -1, Step: 2} // keys alternate with values
	subKey     = Keys{First: 2, Last: 2, Step: 1}  // one key after a subcommand

	countedKeys       = Keys{CountAt: 1}
	timeoutAndCounted = Keys{CountAt: 2}
	targetAndCounted  = Keys{First: 1, Last: 1, Step: 1, CountAt: 2}
)

// Any reports whether the command takes keys.
func (k Keys) Any() bool { return k != Keys{} }

// Movable reports whether the positions of some keys depend on other arguments.
func (k Keys) Movable() bool { return k.CountAt > 0 || k.Streams }

// first returns the first key. If the syntax is invalid, it returns some other argument.
func (k Keys) first(args [][]byte) []byte {
	if k.Streams {
		if keys := keysAfterStreams(args); len(keys) > 0 {
			return keys[0]
		}
	}
	return args[cmp.Or(k.First, k.CountAt+1)]
}

// keysAfterStreams returns the keys of XREAD or XREADGROUP, or none if the syntax is invalid.
func keysAfterStreams(args [][]byte) [][]byte {
	for i := 1; i < len(args); i++ {
		switch rest := args[i+1:]; {
		case isOption(args[i], "COUNT"), isOption(args[i], "BLOCK"):
			i++
		case isOption(args[i], "GROUP"):
			i += 2
		case isOption(args[i], "STREAMS") && len(rest)%2 == 0:
			return rest[:len(rest)/2]
		case !isOption(args[i], "NOACK"):
			return nil
		}
	}
	return nil
}

// movable returns the keys after numkeys or STREAMS, or none if the syntax is invalid.
func (k Keys) movable(args [][]byte) [][]byte {
	if k.Streams {
		return keysAfterStreams(args)
	}
	if k.CountAt == 0 {
		return nil
	}
	rest := args[k.CountAt+1:]
	if n, _ := ParseInt(args[k.CountAt]); n > 0 && n <= int64(len(rest)) {
		return rest[:n]
	}
	return nil
}

// Of yields the keys among a command's arguments.
func (k Keys) Of(args [][]byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		last := k.Last
		if last < 0 {
			last += len(args)
		}
		for i := k.First; i > 0 && i <= last; i += k.Step {
			if !yield(args[i]) {
				return
			}
		}
		for _, key := range k.movable(args) {
			if !yield(key) {
				return
			}
		}
	}
}

func (s *Spec) spec() *Spec { return s }

// Row is a pointer to a struct that embeds a Spec.
type Row interface{ spec() *Spec }

// Index finds commands by name. It is immutable.
type Index[R Row] struct {
	ByName      map[string]R
	Subcommands map[string][]string // full names by container, such as object|encoding by object
	Top         []string            // the names of commands and containers
}

// NewIndex returns an index of rows.
func NewIndex[R Row](rows []R) Index[R] {
	x := Index[R]{ByName: map[string]R{}, Subcommands: map[string][]string{}}
	for _, row := range rows {
		name := row.spec().Name
		top, _, isSub := strings.Cut(name, "|")
		if !x.Has(top) {
			x.Top = append(x.Top, top)
		}
		x.ByName[name] = row
		if isSub {
			x.Subcommands[top] = append(x.Subcommands[top], name)
		}
	}
	return x
}

// Has reports whether name is a command or a container.
func (x *Index[R]) Has(name string) bool {
	_, found := x.ByName[name]
	return found || len(x.Subcommands[name]) > 0
}

// Find returns the command that args invokes, and checks its arity.
func (x *Index[R]) Find(args [][]byte) (R, error) {
	var none R
	var space [64]byte // avoids an allocation
	name := appendLower(space[:0], args[0])
	row, found := x.ByName[string(name)]
	// A command with keys is no container, which saves it the second lookup.
	mayBeContainer := !found || (len(args) > 1 && row.spec().Keys.First == 0)
	if mayBeContainer && len(x.Subcommands[string(name)]) > 0 {
		if len(args) == 1 {
			return none, ArityError(string(name))
		}
		row, found = x.ByName[string(appendLower(append(name, '|'), args[1]))]
		if !found {
			return none, resp.Error(fmt.Sprintf("ERR unknown subcommand '%.128s'. Try %s HELP.", args[1], strings.ToUpper(string(name))))
		}
	}
	if !found || bytes.IndexByte(args[0], '|') >= 0 {
		return none, unknown(args)
	}
	s := row.spec()
	missesExactCount := s.Arity > 0 && len(args) != s.Arity
	missesMinimum := len(args) < -s.Arity
	if missesExactCount || missesMinimum {
		return none, ArityError(s.Name)
	}
	return row, nil
}

func appendLower(dst, text []byte) []byte {
	for _, c := range text {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		dst = append(dst, c)
	}
	return dst
}

func unknown(args [][]byte) error {
	var text strings.Builder
	fmt.Fprintf(&text, "ERR unknown command '%.128s', with args beginning with: ", args[0])
	for _, arg := range args[1:] {
		if text.Len() >= 256 {
			break
		}
		fmt.Fprintf(&text, "'%.*s' ", 128, arg)
	}
	return resp.Error(text.String())
}
