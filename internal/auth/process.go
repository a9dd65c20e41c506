package auth

import (
	"crypto/rand"
	"sync"
)

var processToken = sync.OnceValue(rand.Text)

// ProcessToken returns a random token that the nodes in this process accept like a cluster token, and no others. A node's own
// backups use it, so that they outlast a rotation of the cluster token.
func ProcessToken() string { return processToken() }
