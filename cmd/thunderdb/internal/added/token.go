package added

import (
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"strings"
)

// hashIterations slows down the guessing of a token from a copy of the volume.
const hashIterations = 10_000

func newTokenHash(token string) (string, error) { return hashToken(token, rand.Text()) }

func hashToken(token, salt string) (string, error) {
	key, err := pbkdf2.Key(sha256.New, token, []byte(salt), hashIterations, sha256.Size)
	if err != nil {
		return "", fmt.Errorf("hash the token: %w", err)
	}
	return fmt.Sprintf("%s %x", salt, key), nil
}

// isOtherToken reports whether hash is known to be that of a different token.
func isOtherToken(hash, token string) bool {
	salt, _, found := strings.Cut(hash, " ")
	ours, err := hashToken(token, salt)
	return found && err == nil && ours != hash
}
