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

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/membership"
)

// A cluster has one token, or several during a rotation. Clients send it to authenticate. Nodes authenticate each
// other with keys derived from it, and never send the token or those keys.

// tokenPattern is the syntax of a bearer token (RFC 6750, section 2.1), with a minimum length. A shorter token
// could be brute-forced from captured gossip.
var tokenPattern = regexp.MustCompile(`^[A-Za-z0-9._~+/-]{16,}=*$`)

// CheckToken returns an error unless token is a valid cluster token: at least 16 letters,
// digits or -._~+/ characters, optionally followed by = padding.
func CheckToken(token string) error {
	switch {
	case tokenPattern.MatchString(token):
		return nil
	case strings.HasPrefix(token, charset.Mark), strings.HasPrefix(token, "\xff\xfe"), strings.HasPrefix(token, "\xfe\xff"):
		return errors.New("the token starts with a byte order mark (BOM); remove it, or pass the token's file as @FILE")
	case strings.Contains(token, "\x00"):
		return charset.ErrNUL
	case len(strings.TrimSpace(token)) < len(token):
		return errors.New("the token has leading or trailing white space; remove it")
	}
	return errors.New("want at least 16 letters, digits or -._~+/ characters; generate a token with: openssl rand -hex 32")
}

// checkOpen returns an error if the node must not run without a token, because it listens on a non-loopback
// address and Insecure is not set.
func (c *Config) checkOpen() error {
	if c.Insecure {
		return nil
	}
	for _, a := range c.Listen.all() {
		at, err := net.ResolveTCPAddr("tcp", a.addr)
		if err != nil || at.IP.IsLoopback() { // A name that does not resolve is reported when the listener is opened.
			continue
		}
		return fmt.Errorf("%s %s: without %[3]s, anyone who can reach this address can read and change all data. "+
			"Give all nodes the same %[3]s (generate one with: openssl rand -hex 32), listen on 127.0.0.1, or allow it with %s",
			c.setting("Listen."+a.field), a.addr, c.setting("Token"), c.setting("Insecure"))
	}
	return nil
}

const (
	// tokenFile is the prefix that marks Config.Token as a file name.
	tokenFile = "@"
	// noToken is the line in a token file that allows access without a token. It lets a running cluster enable
	// authentication without downtime.
	noToken = "none"
)

// readTokens resolves a Config.Token value to a list of tokens, in which "" means that no token is required. If
// the value names a file, text is the file's contents.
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

// parseTokens parses a file with one token per line, and returns "" for the line "none". Its errors never contain
// a token.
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

// secret holds the cluster's tokens and the keys derived from them.
type secret struct {
	from      string       // Config.Token
	setting   string       // the name of Config.Token in messages
	text      []byte       // the token file's contents at startup, or nil if there is no file
	checkOpen func() error // Config.checkOpen
	accepted  atomic.Pointer[accepted]
	gossip    membership.Keyring
}

// accepted holds the tokens currently in effect. An empty element in either list means "no token".
type accepted struct {
	tokens [][]byte
	peers  [][]byte // the keys with which nodes authenticate each other
	open   bool     // whether access without a token is allowed
}

// newSecret loads the tokens from cfg.Token and derives their keys.
func newSecret(cfg Config) (*secret, error) {
	all, text, err := readTokens(cfg.Token)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", cfg.setting("Token"), err)
	}
	s := &secret{from: cfg.Token, setting: cfg.setting("Token"), text: text, checkOpen: cfg.checkOpen}
	return s, s.set(all)
}

// set replaces all tokens. It does not close established connections.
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

// follow reloads the token file whenever it changes, until ctx is done.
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

// peerSecrets returns the keys with which nodes authenticate each other.
func (s *secret) peerSecrets() [][]byte { return s.accepted.Load().peers }

// open reports whether clients have full access without a token.
func (s *secret) open() bool { return s.accepted.Load().open }

// check returns the Config.Accepts function for httpapi and redisapi, or nil if no token is configured.
func (s *secret) check() func(presented string) bool {
	if s.from == "" {
		return nil
	}
	return s.accepts
}

// accepts reports whether a client's token is one of the cluster tokens, or that of this process. It compares in
// constant time.
func (s *secret) accepts(presented string) bool {
	right := subtle.ConstantTimeCompare([]byte(presented), []byte(auth.ProcessToken()))
	for _, token := range s.accepted.Load().tokens {
		right |= subtle.ConstantTimeCompare([]byte(presented), token)
	}
	return right == 1
}

// derive returns a 32-byte key for one purpose, using HMAC-SHA256. It returns nil for an empty token.
func derive(token, purpose string) []byte {
	if token == "" {
		return nil
	}
	h := hmac.New(sha256.New, []byte(token))
	h.Write([]byte("thunderdb " + purpose))
	return h.Sum(nil)
}
