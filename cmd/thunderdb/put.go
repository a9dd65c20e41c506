package main

import (
	"fmt"
	"io"
	"os"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

func newPutCommand() *cobra.Command {
	var ttl time.Duration
	var contentType string
	var consistency func() []client.Option
	cmd := &cobra.Command{
		Use:     "put KEY [VALUE or - or @FILE]",
		Aliases: []string{"set"},
		Short:   "Store a value under a key",
		Long: `Put stores VALUE, or the contents of FILE, under KEY. With - or no value it reads
standard input. That must not be empty, nor may a pipe that is given as FILE.
To store an empty value, pass "".

Put -- before a VALUE that starts with a dash and is not a number: put -- KEY -x.

Without --content-type, UTF-8 text is stored as text/plain and anything else
as application/octet-stream.`,
		Example: `  thunderdb put greeting 'good morning'
  thunderdb put session/42 --ttl 30m < session.json
  thunderdb put images/logo.png @logo.png --content-type image/png`,
		Args:              cobra.RangeArgs(1, 2),
		ValidArgsFunction: completeFiles,
		RunE: func(cmd *cobra.Command, args []string) error {
			if ttl < 0 || (ttl == 0 && cmd.Flags().Changed("ttl")) {
				return usageError{fmt.Errorf("--ttl %s: must be above 0", ttl)}
			}
			value, err := putValue(args[1:], cmd.InOrStdin())
			if err != nil {
				return err
			}
			if contentType == "" {
				contentType = guessType(value)
			}
			opts := append(consistency(), client.ContentType(contentType))
			if ttl > 0 {
				opts = append(opts, client.TTL(ttl))
			}
			return withClient(cmd, client.Options{}, func(c *client.Client) error {
				_, err := c.Put(cmd.Context(), args[0], value, opts...)
				return err
			})
		},
	}
	addTTL(cmd, &ttl)
	cmd.Flags().StringVar(&contentType, "content-type", "", "media type to store with the value")
	consistency = addConsistency(cmd)
	return cmd
}

// addTTL adds the flag --ttl.
func addTTL(cmd *cobra.Command, ttl *time.Duration) {
	cmd.Flags().Var((*duration)(ttl), "ttl", "time to live, a `duration` such as 90s, 12h or 7d; a plain number is seconds")
	annotate(cmd.Flag("ttl"), suggestFor, "--ex", "--expire", "--expires")
}

const adviceEmptyValue = `to store an empty value, pass "" as VALUE`

// putValue returns the value to store: standard input if args is empty or "-", a file's content for "@FILE",
// and otherwise the argument itself.
func putValue(args []string, stdin io.Reader) ([]byte, error) {
	if meansStdin(args) {
		return readStreamValue(stdin, "standard input", adviceEmptyValue)
	}
	if arg := args[0]; len(arg) > 0 && arg[0] == '@' {
		return readFileValue(arg[1:])
	}
	return []byte(args[0]), nil
}

// readFileValue returns the content of a file. Only a regular one may be empty.
func readFileValue(name string) ([]byte, error) {
	info, err := os.Stat(name)
	if err != nil || info.Mode().IsRegular() || info.IsDir() {
		return os.ReadFile(name) // It also reports why the file cannot be read.
	}
	stream, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	return readStreamValue(stream, name, adviceEmptyValue)
}

// readStreamValue returns all of a stream, such as standard input. It refuses an empty one, which is what an unset shell
// variable or a failed command in a pipeline leaves. advice says how to ask for an empty value.
func readStreamValue(stream io.Reader, name, advice string) ([]byte, error) {
	value, err := io.ReadAll(stream)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	if len(value) == 0 {
		return nil, usageError{fmt.Errorf("there is no value, because %s is empty; %s", name, advice)}
	}
	return value, nil
}

// meansStdin reports whether an optional argument selects standard input.
func meansStdin(args []string) bool { return len(args) == 0 || args[0] == "-" }

// guessType returns the default media type for value, by the same rule as imports: text if it is valid UTF-8.
func guessType(value []byte) string {
	if utf8.Valid(value) {
		return "text/plain; charset=utf-8"
	}
	return "application/octet-stream"
}
