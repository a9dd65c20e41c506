package httpapi

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"unicode"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/charset"
	"github.com/thunderdb/thunderdb/kv"
)

// Whom Config.Accepts takes may do everything, and each of Config.Clients what its grant says.
// Which right a request needs stands in newRoutes, for each method of a route. A grant may
// be for the keys with a prefix: those in a path are judged before the handler is called.
// All others are judged by the handler, and its route says that it does; a route that does
// not is closed to such a grant.

// right is one right, or several of which one is enough.
type right uint8

const (
	rightMetrics right = 1 << iota // to see how the cluster is; any other includes it
	rightRead
	rightWrite
	rightAdmin // to change the cluster
)

// rightNames returns the names of the rights, in the order of their bits.
func rightNames() []string { return []string{"metrics", "read", "write", "admin"} }

func (r right) String() string {
	var names []string
	for i, name := range rightNames() {
		if r&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, " or ")
}

// grant is what a client may do.
type grant struct {
	client string // its name
	rights right
	prefix []byte // of the keys that it may use
}

// The grants of those who are no clients by name.
var (
	grantToken  = &grant{client: "cluster token", rights: ^right(0)}
	grantAnyone = &grant{client: "no token", rights: ^right(0)}
)

// authorize returns the grant of who shows a token; nil where it is nobody's. With no accepts,
// everyone has all rights.
func authorize(accepts func(token string) bool, clients *Clients, token string) *grant {
	switch {
	case accepts == nil:
		return grantAnyone
	case token != "" && accepts(token):
		return grantToken
	}
	if found := clients.find(token); found != nil {
		return found
	}
	if accepts("") { // whoever is refused could leave the token out
		return grantAnyone
	}
	return nil
}

// Grant is what a client may do, for packages that serve clients by another protocol.
type Grant struct{ grant *grant }

// Authorize returns the grant of who shows a token, and false where it is nobody's. accepts and
// clients are as in Config.
func Authorize(accepts func(token string) bool, clients *Clients, token string) (Grant, bool) {
	g := authorize(accepts, clients, token)
	return Grant{g}, g != nil
}

// Named reports whether the client has a name of its own, and that is it.
func (g Grant) Named(name string) bool { return g.grant != grantToken && g.grant.client == name }

// Same reports whether two grants let the same client do the same.
func (g Grant) Same(other Grant) bool {
	a, b := g.grant, other.grant
	return a == b || a != nil && b != nil && a.client == b.client && a.rights == b.rights && bytes.Equal(a.prefix, b.prefix)
}

// CheckOp returns an error unless the client may perform an operation.
func (g Grant) CheckOp(op *kv.Op) error { return g.grant.checkOp(op) }

// CheckListing returns an error unless the client may list the keys with a prefix.
func (g Grant) CheckListing(prefix []byte) error {
	if err := g.grant.check(rightRead); err != nil {
		return err
	}
	return g.grant.checkListing(prefix)
}

// CheckPublish returns an error unless the client may publish to a channel.
func (g Grant) CheckPublish(channel []byte) error { return g.grant.checkChannel(rightWrite, channel) }

// CheckSubscribe returns an error unless the client may hear of the channels that begin so.
func (g Grant) CheckSubscribe(channels []byte) error {
	return g.grant.checkChannel(rightRead, channels)
}

// grantOf returns the grant of the client that w answers.
func grantOf(w http.ResponseWriter) *grant { return w.(*response).grant }

// whoAmI serves GET /v1/whoami.
func (s *Server) whoAmI(w http.ResponseWriter, _ *http.Request) error {
	g := grantOf(w)
	doc := client.Identity{Client: g.client}
	for i, name := range rightNames() {
		if g.rights&(1<<i) != 0 {
			doc.Rights = append(doc.Rights, name)
		}
	}
	doc.Prefix, doc.PrefixB64 = textOrBytes(g.prefix)
	return s.writeJSON(w, doc)
}

// refuse returns an error that is answered with 403.
func (g *grant) refuse(format string, args ...any) error {
	return &requestError{client.ErrForbidden, "client " + g.client + " " + fmt.Sprintf(format, args...)}
}

// check returns an error unless the client has a right.
func (g *grant) check(needs right) error {
	if g.rights&needs == 0 {
		return g.refuse("lacks the right %s", needs)
	}
	return nil
}

// checkKey returns an error unless the client may use a key.
func (g *grant) checkKey(key []byte) error {
	if bytes.HasPrefix(key, g.prefix) {
		return nil
	}
	return g.refuse("may only use keys that begin with %q", g.prefix)
}

// checkChannel returns an error unless the client has a right for the channels that begin so.
func (g *grant) checkChannel(needs right, channels []byte) error {
	if err := g.check(needs); err != nil {
		return err
	}
	if bytes.HasPrefix(channels, g.prefix) {
		return nil
	}
	return g.refuse("may only use channels that begin with %q", g.prefix)
}

// checkOp returns an error unless the client may perform an operation.
func (g *grant) checkOp(op *kv.Op) error {
	needs := rightRead
	if op.Verb.IsWrite() {
		needs = rightWrite
	}
	if err := g.check(needs); err != nil {
		return err
	}
	return g.checkKey(op.Key)
}

// checkListing returns an error unless the client may list the keys with a prefix. Nothing is
// left out of a listing silently: it would be taken for all there is.
func (g *grant) checkListing(prefix []byte) error {
	if bytes.HasPrefix(prefix, g.prefix) {
		return nil
	}
	return g.refuse("may only list keys that begin with %q: ask for that prefix", g.prefix)
}

// checkRequest returns an error where its method and path tell that the client may not do
// what a request asks for.
func (g *grant) checkRequest(to *route, needs right, r *http.Request) error {
	err := g.check(needs)
	switch {
	case err != nil, g.prefix == nil, needs&(rightRead|rightWrite) == 0, to.judges:
		return err
	case to.hasKey:
		return g.checkKey([]byte(strings.TrimPrefix(r.URL.Path, to.prefix)))
	}
	return g.refuse("may only use keys that begin with %q, and this is about all", g.prefix)
}

// Clients are the tokens of those who may do less than who shows the cluster's. The zero
// Clients has none. Its methods are safe for concurrent use.
type Clients struct {
	grants atomic.Pointer[grants]
}

// grants are by the SHA-256 of the token. A slow hash would be against the guessing of
// passwords: nobody guesses 128 random bits.
type grants map[[sha256.Size]byte]*grant

// minToken is the length of 128 bits in hexadecimal digits.
const minToken = 32

// find returns the grant of a token, nil where it is nobody's. The time that it takes may tell
// of the hashes, from which no token follows.
func (c *Clients) find(token string) *grant {
	if c == nil || len(token) < minToken {
		return nil
	}
	all := c.grants.Load()
	if all == nil {
		return nil
	}
	var space [128]byte // spares an allocation
	return (*all)[sha256.Sum256(append(space[:0], token...))]
}

// Set has a text replace all clients, with a line for each as docs/api.md says. The error is
// of its first wrong line, and then nothing changes. It quotes nothing: what is at the wrong
// place may be a token.
func (c *Clients) Set(text []byte) error {
	all, names := grants{}, map[string]bool{}
	number := 0
	for line := range bytes.Lines(charset.Normalize(text)) {
		number++
		words := strings.Fields(string(line))
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		hash, g, err := parseClient(words)
		switch {
		case err != nil:
		case names[g.client]:
			err = errors.New("an earlier line has the same name")
		case all[hash] != nil:
			err = errors.New("an earlier line has the same token")
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
		all[hash], names[g.client] = g, true
	}
	c.grants.Store(&all)
	return nil
}

// parseClient returns what the words of a line say: a name, the token's hash, rights, and
// a prefix where there is one.
func parseClient(words []string) (hash [sha256.Size]byte, g *grant, err error) {
	g = &grant{client: words[0], rights: rightMetrics}
	if strings.ContainsFunc(g.client, func(r rune) bool { return r == unicode.ReplacementChar || !unicode.IsPrint(r) }) {
		return hash, nil, errors.New("the name has characters that do not show")
	}
	if len(words) < 3 {
		return hash, nil, errors.New("want NAME sha256:HASH RIGHT..., and prefix=PREFIX where the rights are for some keys only")
	}
	digits, marked := strings.CutPrefix(words[1], "sha256:")
	sum, err := hex.DecodeString(digits)
	if !marked || err != nil || len(sum) != len(hash) {
		return hash, nil, fmt.Errorf("word 2: want sha256: and the token's hash in %d hexadecimal digits", 2*len(hash))
	}
	copy(hash[:], sum)
	for i, word := range words[2:] {
		if err := g.add(word); err != nil {
			return hash, nil, fmt.Errorf("word %d: %w", i+3, err)
		}
	}
	if g.prefix != nil && g.rights&(rightRead|rightWrite) == 0 {
		return hash, nil, errors.New("a prefix is for the rights read and write, and neither is there")
	}
	return hash, g, nil
}

// add adds a right, or sets the prefix.
func (g *grant) add(word string) error {
	if text, ok := strings.CutPrefix(word, "prefix="); ok {
		prefix, err := url.PathUnescape(text)
		if err != nil || prefix == "" || g.prefix != nil {
			return errors.New("want one prefix that is not empty, with %20 for a space and %25 for a percent sign")
		}
		g.prefix = []byte(prefix)
		return nil
	}
	for i, name := range rightNames() {
		if word == name {
			g.rights |= 1 << i
			return nil
		}
	}
	return errors.New("want read, write, admin or metrics, with spaces between them, or prefix=PREFIX")
}
