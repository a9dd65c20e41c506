package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/server"
)

// The name and help text of the global --token flag.
const (
	tokenFlag  = "token"
	tokenUsage = "authentication token, as `SECRET` or @FILE. For rotation, FILE may list one token per line: nodes accept all of them and commands send the first"
)

// warnOfToken prints a warning if the token appears literally on the command line, where other users can see
// it. It must run before bindEnv sets flags from the environment.
func warnOfToken(cmd *cobra.Command) {
	if f := cmd.Flag(tokenFlag); f != nil && f.Changed && f.Value.String() != "" && !strings.HasPrefix(f.Value.String(), "@") {
		cmd.PrintErrln("thunderdb: --token is visible to other users in the process list; use THUNDERDB_TOKEN or --token @FILE")
	}
}

// insecureUsage is the help of --insecure.
const insecureUsage = "allow non-loopback addresses without --token; anyone who can connect can read and change all data"

// tokenOf returns the token with which a command authenticates, or "" if there is none.
func tokenOf(cmd *cobra.Command) (string, error) {
	token, err := cmd.Flags().GetString(tokenFlag)
	if err != nil || token == "" {
		if err == nil && cmd.Flags().Changed(tokenFlag) {
			err = usageError{errors.New("--token is empty")}
		}
		return "", err
	}
	if _, err := os.Stat(token); err == nil {
		return "", usageError{errors.New("--token is the name of a file; use --token @FILE to read the token from it")}
	}
	shown, err := server.ClientToken(token)
	if unread := (*fs.PathError)(nil); errors.As(err, &unread) {
		return "", fmt.Errorf("--token: %w", err)
	}
	if err != nil {
		return "", usageError{fmt.Errorf("--token: %w", err)}
	}
	return shown, nil
}

// nodeTokenOf validates --token, and returns its raw value for server.Config. It leaves @FILE unresolved,
// because the node reads the file itself.
func nodeTokenOf(cmd *cobra.Command) (string, error) {
	if _, err := tokenOf(cmd); err != nil {
		return "", err
	}
	return cmd.Flags().GetString(tokenFlag)
}
