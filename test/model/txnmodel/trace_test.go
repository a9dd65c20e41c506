package txnmodel

import (
	"fmt"
	"math"
	"strings"

	"github.com/thunderdb/thunderdb/internal/store/claim"
)

// A trace is the calls of one run, in the order in which they began. It starts with an idle executor
// of epoch 1, an empty journal and twoStrings.
type trace []call

// A call is a client's request, or an operation on storage. It took effect between begin and end.
type call struct {
	kind       callKind
	begin, end int
	epoch      uint64 // of the executor that made it, or 0
	key        int
	refused    bool // its condition did not hold

	value   Value    // that was read, or to be written
	claim   claim.ID // that was read, or to be written or released
	release bool
	head    uint64 // the epoch that was read, or set by a takeover

	client int
	op     Op
	result values
}

type callKind string

const (
	request     callKind = "request"
	keyRead     callKind = "read"
	keyPeek     callKind = "peek"
	headRead    callKind = "read of the head" // or a commit without changes, which also checks the epoch
	claimWrite  callKind = "claim"
	keyWrite    callKind = "write-back"
	commitWrite callKind = "commit"
	fenceWrite  callKind = "takeover"
)

// never is the end of a call with an unknown outcome. It may take effect at any later time, or not at all.
const never = math.MaxInt

func (c call) String() string {
	text := fmt.Sprintf("%s by executor %d", c.kind, c.epoch)
	switch c.kind {
	case request:
		text = fmt.Sprintf("request of client %d: %+v returns %v", c.client, c.op, c.result)
	case keyPeek, keyRead, claimWrite, keyWrite:
		text += fmt.Sprintf(": key %d, value %v, claim %v", c.key, c.value, c.claim)
	case headRead, fenceWrite:
		text += fmt.Sprint(": epoch ", c.head)
	}
	if c.release {
		text += ", release"
	}
	if c.refused {
		text += ", refused"
	}
	if c.end == never {
		return fmt.Sprintf("%d- %s, outcome unknown", c.begin, text)
	}
	return fmt.Sprintf("%d-%d %s", c.begin, c.end, text)
}

func (t trace) String() string {
	var text strings.Builder
	for _, c := range t {
		fmt.Fprintln(&text, c)
	}
	return text.String()
}
