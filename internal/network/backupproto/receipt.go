// Package backupproto defines the headers of exports and imports that only backups use.
//
// A receipt is the protocol by which a backup proves that the cluster still has the history that an earlier one
// has read. Package lineage is the node's side.
//
// A [ResumePoint] continues a full export that was interrupted. An [Exchange] passes the headers through the client.
package backupproto

import (
	"fmt"
	"strconv"
	"strings"
)

// ReceiptHeader holds a [ReceiptRequest]. In a response, it holds the export's ticket, which is opaque to clients. A node that omits
// it has ignored the request.
const ReceiptHeader = "ThunderDB-Receipt"

// Action is what a request asks for.
type Action string

const (
	// Start starts an export that depends on no other.
	Start Action = "start"
	// Continue starts an export only if the cluster has the receipt.
	Continue Action = "continue"
	// Save stores the receipt for what an export has delivered so far. The response has no records.
	Save Action = "save"
)

// ReceiptRequest is the value of [ReceiptHeader] in a request.
type ReceiptRequest struct {
	Action Action
	// ID identifies the receipt. The client chooses it.
	ID uint64
	// Ticket names the export for Save.
	Ticket string
}

// String returns the value of [ReceiptHeader].
func (r ReceiptRequest) String() string {
	return strings.TrimSpace(fmt.Sprintf("%s %x %s", r.Action, r.ID, r.Ticket))
}

// ParseReceiptRequest is the inverse of [ReceiptRequest.String].
func ParseReceiptRequest(text string) (ReceiptRequest, error) {
	action, rest, _ := strings.Cut(text, " ")
	digits, ticket, _ := strings.Cut(rest, " ")
	id, err := strconv.ParseUint(digits, 16, 64)
	r := ReceiptRequest{Action: Action(action), ID: id, Ticket: ticket}
	known := r.Action == Start || r.Action == Continue || r.Action == Save
	if err != nil || !known {
		return ReceiptRequest{}, fmt.Errorf("%s %q: want start, continue or save, a space and a hexadecimal ID", ReceiptHeader, text)
	}
	return r, nil
}
