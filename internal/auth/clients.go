package auth

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync/atomic"
	"unicode"

	"github.com/thunderdb/thunderdb/internal/base/charset"
)

// Clients holds the client tokens and their permissions. The zero value is empty.
// Its methods are safe for concurrent use.
type Clients struct {
	grants atomic.Pointer[grants]
}

// grants is keyed by the SHA-256 of the token. Tokens have 128 random bits, so a slow password
// hash would add nothing.
type grants map[[sha256.Size]byte]*Grant

// MinToken is the minimum length of a client token: 128 bits in hexadecimal digits.
const MinToken = 32

// NoFlushField sets Grant.NoFlush in the token file.
const NoFlushField = "no-flush"

// find returns the grant for a token, or nil. Its timing can leak hashes, but not tokens.
func (c *Clients) find(token string) *Grant {
	if c == nil || len(token) < MinToken {
		return nil
	}
	all := c.grants.Load()
	if all == nil {
		return nil
	}
	var space [128]byte // A stack buffer avoids an allocation.
	return (*all)[sha256.Sum256(append(space[:0], token...))]
}

// Set replaces all clients with those of a token file (see docs/operate/security.md). If a line is invalid,
// nothing changes. The error quotes nothing, because a misplaced field may be a token.
func (c *Clients) Set(text []byte) error {
	all := grants{}
	names := map[string]bool{}
	number := 0
	for line := range bytes.Lines(charset.Normalize(text)) {
		number++
		fields := strings.Fields(string(line))
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		hash, g, err := parseClient(fields)
		if err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
		if names[g.Client] {
			return fmt.Errorf("line %d: an earlier line has the same name", number)
		}
		if all[hash] != nil {
			return fmt.Errorf("line %d: an earlier line has the same token", number)
		}
		all[hash] = g
		names[g.Client] = true
	}
	c.grants.Store(&all)
	return nil
}

// parseClient parses one line: a name, the token's hash, permissions and optional restrictions.
func parseClient(fields []string) (hash [sha256.Size]byte, g *Grant, err error) {
	g = &Grant{Client: fields[0], Permissions: Metrics}
	if strings.Contains(g.Client, "\x00") {
		return hash, nil, charset.ErrNUL
	}
	if strings.ContainsFunc(g.Client, func(r rune) bool { return r == unicode.ReplacementChar || !unicode.IsPrint(r) }) {
		return hash, nil, errors.New("the name contains non-printable characters")
	}
	if len(fields) < 3 {
		return hash, nil, errors.New("want NAME sha256:HASH PERMISSION... [prefix=PREFIX]")
	}
	digits, marked := strings.CutPrefix(fields[1], "sha256:")
	sum, err := hex.DecodeString(digits)
	if !marked || err != nil || len(sum) != len(hash) {
		return hash, nil, fmt.Errorf("field 2: want sha256: and the token's hash in %d hexadecimal digits", 2*len(hash))
	}
	copy(hash[:], sum)
	for i, field := range fields[2:] {
		if err := g.add(field); err != nil {
			return hash, nil, fmt.Errorf("field %d: %w", i+3, err)
		}
	}
	if g.Prefix != nil && g.Permissions&(Read|Write) == 0 {
		return hash, nil, errors.New("a prefix requires the read or write permission")
	}
	return hash, g, nil
}

// add adds a permission or a restriction.
func (g *Grant) add(field string) error {
	if field == NoFlushField {
		g.NoFlush = true
		return nil
	}
	if text, ok := strings.CutPrefix(field, "prefix="); ok {
		prefix, err := url.PathUnescape(text)
		if err != nil || prefix == "" || g.Prefix != nil {
			return errors.New("want one prefix, not empty, with %20 for a space and %25 for a percent sign")
		}
		g.Prefix = []byte(prefix)
		return nil
	}
	for i, name := range all.Names() {
		if field == name {
			g.Permissions |= 1 << i
			return nil
		}
	}
	return errors.New("want read, write, admin or metrics, separated by spaces, or prefix=PREFIX or no-flush")
}
