package server

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/membership"
)

// A cluster has one token, or several while it is replaced: clients show it to nodes, and by
// it nodes know each other. Nodes never send it, nor what follows from it.

// tokenPattern is what may stand in a header behind Bearer (RFC 6750, section
// 2.1). Shorter ones could be guessed by who listens to gossip.
var tokenPattern = regexp.MustCompile(`^[A-Za-z0-9._~+/-]{16,}=*$`)

// CheckToken returns an error unless token is a valid cluster token: at least 16 letters,
// digits or -._~+/ characters, optionally followed by = padding.
func CheckToken(token string) error {
	switch {
	case tokenPattern.MatchString(token):
		return nil
	case strings.HasPrefix(token, charset.Mark), strings.HasPrefix(token, "\xff\xfe"), strings.HasPrefix(token, "\xfe\xff"):
		return errors.New("the token starts with a byte order mark (BOM); remove it, or pass the token's file as @FILE")
	case len(strings.TrimSpace(token)) < len(token):
		return errors.New("the token has leading or trailing white space; remove it")
	}
	return errors.New("want at least 16 letters, digits or -._~+/ characters; generate a token with: openssl rand -hex 32")
}

// checkOpen returns an error where a node may not go without a token: others than this
// machine reach it, and nobody has said that they may read and change everything.
func (c *Config) checkOpen() error {
	if c.Insecure {
		return nil
	}
	for _, a := range c.Listen.all() {
		at, err := net.ResolveTCPAddr("tcp", a.addr)
		if err != nil || at.IP.IsLoopback() { // what is wrong with a name is said where it is used
			continue
		}
		return fmt.Errorf("%s %s: without %[3]s, anyone who can reach this address can read and change all data. "+
			"Give all nodes the same %[3]s (generate one with: openssl rand -hex 32), listen on 127.0.0.1, or allow it with %s",
			c.setting("Listen."+a.field), a.addr, c.setting("Token"), c.setting("Insecure"))
	}
	return nil
}

const (
	// tokenFile is what a Config.Token begins with that names a file.
	tokenFile = "@"
	// noToken is the line of such a file that stands for no token. By it a cluster that has
	// none gets one while it runs.
	noToken = "none"
)

// readTokens returns the tokens that a Config.Token stands for, and what the file held. Among
// them "" stands for no token.
func readTokens(token string) (all []string, text []byte, err error) {
	file, isFile := strings.CutPrefix(token, tokenFile)
	switch {
	case token == "":
		return []string{""}, nil, nil
	case !isFile:
		return []string{token}, nil, CheckToken(token)
	}
	if text, err = os.ReadFile(file); err != nil {
		return nil, nil, err
	}
	if all, err = parseTokens(text); err != nil {
		return nil, nil, fmt.Errorf("%s: %w", file, err)
	}
	return all, text, nil
}

// parseTokens returns the tokens in a text, one a line, as readTokens does. The error has no
// token in it.
func parseTokens(text []byte) (all []string, err error) {
	number := 0
	for line := range strings.Lines(string(charset.Normalize(text))) {
		number++
		token := strings.TrimSpace(line)
		if token == "" {
			continue
		}
		if token == noToken {
			all = append(all, "")
			continue
		}
		if err := CheckToken(token); err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
		all = append(all, token)
	}
	if len(all) == 0 {
		return nil, errors.New("the file contains no token")
	}
	return all, nil
}

// ClientToken returns the bearer token that clients should send for a [Config.Token] value:
// the value itself, or the first token of an @FILE. It returns "" if none is needed.
func ClientToken(token string) (string, error) {
	all, _, err := readTokens(token)
	if err != nil {
		return "", err
	}
	return all[0], nil
}

// secret is what the nodes of a cluster have in common: the tokens of Config.Token, and what
// follows from them.
type secret struct {
	from      string       // Config.Token
	setting   string       // its name in messages
	text      []byte       // what its file held at first, nil where there is none
	checkOpen func() error // of the Config
	accepted  atomic.Pointer[accepted]
	gossip    membership.Keyring
}

// accepted is what is in force. No token is an empty one in each list.
type accepted struct {
	tokens [][]byte
	peers  [][]byte // what nodes prove to each other that they know
	open   bool     // whether no token is among them
}

// newSecret returns the secret of cfg.Token.
func newSecret(cfg Config) (*secret, error) {
	all, text, err := readTokens(cfg.Token)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", cfg.setting("Token"), err)
	}
	s := &secret{from: cfg.Token, setting: cfg.setting("Token"), text: text, checkOpen: cfg.checkOpen}
	return s, s.set(all)
}

// set replaces all tokens. What is connected stays so.
func (s *secret) set(all []string) error {
	next := accepted{open: slices.Contains(all, "")}
	if next.open {
		if err := s.checkOpen(); err != nil {
			return fmt.Errorf("the token file contains %q: %w", noToken, err)
		}
	}
	var keys [][]byte
	for _, token := range all {
		next.tokens = append(next.tokens, []byte(token))
		next.peers = append(next.peers, derive(token, "peer"))
		keys = append(keys, derive(token, "gossip"))
	}
	s.accepted.Store(&next)
	return s.gossip.Set(keys...)
}

// follow takes over what the file holds whenever that changes, until ctx ends.
func (s *secret) follow(ctx context.Context, logger hclog.Logger) {
	if s.text == nil {
		return
	}
	follow(ctx, logger, s.setting, strings.TrimPrefix(s.from, tokenFile), s.text, func(text []byte) ([]any, error) {
		all, err := parseTokens(text)
		if err == nil {
			err = s.set(all)
		}
		return []any{"tokens", len(all), "open", s.open()}, err
	})
}

// peerSecrets returns what nodes prove to each other that they know.
func (s *secret) peerSecrets() [][]byte { return s.accepted.Load().peers }

// open reports whether whoever reaches the node may read and change everything.
func (s *secret) open() bool { return s.accepted.Load().open }

// check returns what Config.Accepts is to be in the packages that serve clients.
func (s *secret) check() func(shown string) bool {
	if s.from == "" {
		return nil
	}
	return s.accepts
}

// accepts reports whether a client shows one of the tokens. How long it takes does not tell
// how much of it is right.
func (s *secret) accepts(shown string) bool {
	right := 0
	for _, token := range s.accepted.Load().tokens {
		right |= subtle.ConstantTimeCompare([]byte(shown), token)
	}
	return right == 1
}

// derive returns the secret that nodes have in common for one purpose, 32 bytes; none for no
// token.
func derive(token, purpose string) []byte {
	if token == "" {
		return nil
	}
	h := hmac.New(sha256.New, []byte(token))
	h.Write([]byte("thunderdb " + purpose))
	return h.Sum(nil)
}
