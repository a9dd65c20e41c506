package script

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

const (
	maxReplyDepth = 1000
)

// field returns a field of v, if v is a table and the field has type T.
func field[T lua.LValue](v lua.LValue, name string) (value T, ok bool) {
	if t, isTable := v.(*lua.LTable); isTable {
		value, ok = t.RawGetString(name).(T)
	}
	return value, ok
}

var oneLine = strings.NewReplacer("\r", " ", "\n", " ").Replace

// replyReader converts a command's reply, which is well-formed RESP, to a Lua value.
type replyReader struct {
	c    call
	data []byte
}

func (r *replyReader) value() lua.LValue {
	m := r.c.m
	end := bytes.IndexByte(r.data, '\r')
	kind := r.data[0]
	line := r.data[1:end]
	r.data = r.data[end+2:]
	switch kind {
	case '+':
		return m.record("ok", lua.LString(line))
	case '-':
		return m.errorTable(string(line))
	case '_':
		return lua.LNil
	case ',':
		n, _ := parseNumber(string(line))
		return m.record("double", lua.LNumber(n))
	}
	n, _ := strconv.Atoi(string(line))
	switch {
	case kind == ':':
		return lua.LNumber(n)
	case n < 0:
		return lua.LFalse
	case kind == '$':
		m.alloc(n)
		s := lua.LString(r.data[:n])
		r.data = r.data[n+2:]
		return s
	case kind == '%':
		return m.record("map", r.table(n, r.value))
	case kind == '~':
		return m.record("set", r.table(n, func() lua.LValue { return lua.LTrue }))
	}
	t := m.newTable(n)
	for i := range n {
		if v := r.value(); v != lua.LNil {
			t.RawSetInt(i+1, v)
		}
	}
	return t
}

func (r *replyReader) table(keys int, value func() lua.LValue) *lua.LTable {
	t := r.c.m.newTable(0)
	for range keys {
		r.c.rawSet(t, r.value(), value())
	}
	return t
}

// replyWriter converts a script's result to RESP3. It ignores metatables, so no Lua code runs.
type replyWriter struct {
	m    *machine
	data []byte
}

func (w *replyWriter) reserve(size int) {
	w.m.step(1 + size/bytesPerStep)
	if need := len(w.data) + size; need > cap(w.data) {
		w.m.charge(work.Scratch, 2*need+need/4) // while the buffer grows
	}
}

func (w *replyWriter) header(kind byte, n int) { w.data = resp.AppendHeader(w.data, kind, int64(n)) }

func (w *replyWriter) line(kind byte, text string) {
	w.reserve(len(text))
	w.data = append(append(append(w.data, kind), oneLine(text)...), "\r\n"...)
}

func (w *replyWriter) bulk(kind byte, text string) {
	w.reserve(len(text))
	w.header(kind, len(text))
	w.data = append(append(w.data, text...), "\r\n"...)
}

func (w *replyWriter) failure(f *failure, sha string) {
	message := "ERR unknown error"
	if text, ok := field[lua.LString](f.LValue, "err"); ok {
		message = string(text)
	} else if f.Type() != lua.LTTable {
		message = "ERR " + w.m.describe(f.LValue)
	}
	w.line('-', fmt.Sprintf("%s script: %s, on @%s.", message, sha, strings.TrimSuffix(f.where, ":")))
}

func (w *replyWriter) value(v lua.LValue, depth int) {
	w.reserve(0)
	switch v := v.(type) {
	case lua.LString:
		w.bulk('$', string(v))
	case lua.LNumber:
		w.data = resp.AppendHeader(w.data, ':', toInt64(float64(v)))
	case lua.LBool:
		switch {
		case w.m.resp3:
			w.line('#', v.String()[:1])
		case bool(v):
			w.header(':', 1)
		default:
			w.line('_', "")
		}
	case *lua.LTable:
		if depth == maxReplyDepth {
			w.line('-', "ERR reached lua stack limit")
		} else if !w.scalar(v) {
			w.aggregate(v, depth+1)
		}
	default:
		w.line('_', "")
	}
}

// scalar writes a table such as {ok = "OK"}, and reports whether t is one.
func (w *replyWriter) scalar(t *lua.LTable) bool {
	verbatim := t.RawGetString("verbatim_string")
	format, hasFormat := field[lua.LString](verbatim, "format")
	if s, ok := field[lua.LString](t, "err"); ok {
		w.line('-', strings.TrimRight(string(s), "\r\n"))
	} else if s, ok := field[lua.LString](t, "ok"); ok {
		w.line('+', string(s))
	} else if n, ok := field[lua.LNumber](t, "double"); ok {
		w.data = resp.Double(float64(n)).Append(w.data)
	} else if s, ok := field[lua.LString](t, "big_number"); ok {
		w.line('(', string(s))
	} else if s, ok := field[lua.LString](verbatim, "string"); ok && hasFormat {
		w.bulk('=', string((format + "   ")[:3]+":"+s))
	} else {
		return false
	}
	return true
}

func (w *replyWriter) aggregate(t *lua.LTable, depth int) {
	kind := byte('%')
	members, ok := field[*lua.LTable](t, "map")
	if !ok {
		kind = '~'
		members, ok = field[*lua.LTable](t, "set")
	}
	if ok {
		count, _ := w.m.survey(members)
		w.header(kind, count)
		for key, v := range w.m.entries(members) {
			w.value(key, depth)
			if kind == '%' {
				w.value(v, depth)
			}
		}
		return
	}
	count := 0
	for t.RawGetInt(count+1) != lua.LNil {
		count++
	}
	w.header('*', count)
	for i := range count {
		w.value(t.RawGetInt(i+1), depth)
	}
}
