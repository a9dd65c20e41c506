package errclass

import (
	"strings"

	"github.com/thunderdb/thunderdb/node/peer"
)

// assurances are the phrases by which errors say that they have had no effect.
var assurances = strings.NewReplacer(
	" ("+peer.ErrNotSent.Error()+")", "",
	": "+peer.ErrNotSent.Error(), "",
	"; nothing was changed", "",
	", nothing was changed", "",
	"; nothing was stored", "",
)

// UnknownOutcome returns the cause to give a client whose write may have been applied, from the text of an error.
// That may quote one attempt, key or replica that had no effect, also from another node, which says nothing about the
// write as a whole. Every front end passes the text of such an error through here.
func UnknownOutcome(text string) string { return assurances.Replace(text) }
