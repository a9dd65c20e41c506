package txn

import (
	"github.com/thunderdb/thunderdb/internal/limits/overload"
	"github.com/thunderdb/thunderdb/txn/format"
)

// WorkOf describes a request to the gate that admits it.
func (l *Layer) WorkOf(req *Request) overload.Work {
	w := overload.Work{
		Keys:    max(req.Keys, len(req.Args)/argsPerOperation), // A sequence does not count its keys.
		Bytes:   format.ListBytes(req.Args),
		Script:  req.Script,
		Timeout: req.Timeout(),
	}
	if w.Weighed() {
		w.Distance = l.node.Distance()
		w.Journal = int(l.homes.Of(req.Group))
	}
	return w
}
