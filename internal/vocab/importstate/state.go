// Package importstate defines the part of a live import's state that nodes read to warn about it.
// Package migrate writes that state.
package importstate

import "strings"

// Key is a hash in database 0 that exists while an import is unfinished.
const Key = "thunderdb:import"

// The fields of Key.
const (
	// Token identifies the last commit. It starts with the ID of the process that made it.
	Token = "token"
	// ReleasedBy is the ID of the last process that restored all TTLs.
	ReleasedBy = "released-by"
)

// FinishCommand restores the TTLs and removes the state. It changes no value.
const FinishCommand = "`thunderdb import --finish`"

// HoldsTTLs reports whether an import with these fields may be keeping keys from expiring.
func HoldsTTLs(fields map[string]string) bool {
	released := fields[ReleasedBy] != "" && strings.HasPrefix(fields[Token], fields[ReleasedBy])
	return fields[Token] != "" && !released
}
