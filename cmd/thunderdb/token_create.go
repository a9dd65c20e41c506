package main

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/internal/auth"
)

func newTokenCommand() *cobra.Command {
	create := newTokenCreateCommand()
	cmd := &cobra.Command{
		Use:        "token COMMAND",
		SuggestFor: []string{"acl", "user"},
		Short:      "Manage scoped client tokens",
		Example:    create.Example,
		Args:       cobra.ArbitraryArgs, // checked by noCommand
		RunE:       noCommand,
	}
	cmd.AddCommand(create)
	return cmd
}

func newTokenCreateCommand() *cobra.Command {
	var scope tokenScope
	var file string
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a client token with limited permissions",
		Long: `Create generates a random token for the client NAME, appends its hash and permissions to
the --tokens file, and prints the token. The token is not stored and cannot be shown again.

Copy the file to every node and pass it to thunderdb serve --tokens. Nodes reload it when it
changes. To revoke a token, delete its line.`,
		Example: `  thunderdb token create shop --allow read,write --prefix shop/ --tokens clients
  thunderdb token create app --allow read,write --no-flush --tokens clients
  thunderdb token create grafana --allow metrics --tokens clients >grafana.token`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			scope.name = args[0]
			if err := scope.check(); err != nil {
				return usageError{err}
			}
			if file == "" {
				return usageError{errors.New("--tokens is required: the file to add the token to")}
			}
			secret := make([]byte, 32)
			rand.Read(secret)
			token := hex.EncodeToString(secret)
			if err := appendToken(file, scope.line(token)); err != nil {
				return fmt.Errorf("add %s to %s: %w", scope.name, file, err)
			}
			cmd.PrintErrf("added %s to %s; the token is shown only once\n", scope.name, file)
			_, err := fmt.Fprintln(cmd.OutOrStdout(), token)
			return err
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&scope.permissions, "allow", nil, "comma-separated `PERMISSIONS`: "+strings.Join(permissions(), ", ")+" (required)")
	f.StringVar(&scope.prefix, "prefix", "", "limit read and write to keys and channels that start with `PREFIX`")
	f.BoolVar(&scope.noFlush, "no-flush", false, "forbid FLUSHALL, FLUSHDB and range deletions, which read and write otherwise allow")
	f.StringVar(&file, "tokens", "", "`FILE` of client tokens, created if missing (required)")
	refuseEmpty(cmd, "allow all keys", "prefix")
	// This fails only if the flag does not exist.
	_ = cmd.RegisterFlagCompletionFunc("allow", cobra.FixedCompletions(permissions(), cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func permissions() []string { return []string{"read", "write", "admin", "metrics"} }

// tokenScope is a client's name and what its token allows.
type tokenScope struct {
	name        string
	permissions []string
	prefix      string
	noFlush     bool
}

func (s *tokenScope) check() error {
	invalid := func(r rune) bool { return r == ' ' || r == utf8.RuneError || !unicode.IsPrint(r) }
	if s.name == "" || s.name[0] == '#' || strings.ContainsFunc(s.name, invalid) {
		return fmt.Errorf("client name %q: want printable characters without spaces or a leading #", s.name)
	}
	want := "want one or more of " + strings.Join(permissions(), ", ")
	if len(s.permissions) == 0 {
		return fmt.Errorf("--allow is required: %s", want)
	}
	for _, p := range s.permissions {
		if !slices.Contains(permissions(), p) {
			return fmt.Errorf("--allow %q: %s", p, want)
		}
	}
	if s.prefix != "" && !slices.Contains(s.permissions, "read") && !slices.Contains(s.permissions, "write") {
		return errors.New("--prefix needs --allow read or write")
	}
	if strings.HasSuffix(s.prefix, "*") {
		return fmt.Errorf("--prefix %q would allow only keys with a literal *, because a prefix has no wildcards; leave out the *", s.prefix)
	}
	return nil
}

// line returns the entry of a --tokens file that grants s to token.
func (s *tokenScope) line(token string) string {
	line := fmt.Sprintf("%s sha256:%x %s", s.name, sha256.Sum256([]byte(token)), strings.Join(s.permissions, " "))
	if s.noFlush {
		line += " " + auth.NoFlushField
	}
	if s.prefix != "" {
		line += " prefix=" + (&url.URL{Path: s.prefix}).EscapedPath()
	}
	return line + "\n"
}

// appendToken adds a line to a --tokens file, unless nodes would reject the result. Appending
// keeps the file's owner, mode and bind mounts.
func appendToken(file, line string) error {
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if bytes.IndexByte(text, 0) >= 0 {
		return errors.New("the file is UTF-16 or binary: save it as UTF-8")
	}
	if len(text) > 0 && !bytes.HasSuffix(text, []byte("\n")) {
		line = "\n" + line
	}
	if err := new(httpapi.Clients).Set(append(text, line...)); err != nil {
		return fmt.Errorf("%w; the file is unchanged", err)
	}
	// The file holds only hashes, and nodes often run as another user.
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	if n, err := f.WriteString(line); err != nil {
		if n > 0 { // a partial line could lack its prefix, or stop nodes from starting
			err = errors.Join(err, os.Truncate(file, int64(len(text))))
		}
		return errors.Join(err, f.Close())
	}
	return errors.Join(f.Sync(), f.Close())
}
