package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/timespan"
)

// This file defines custom flag types, and the flags that several commands share.

// choice is a flag value that must be one of a fixed set of strings.
type choice struct {
	value string
	words []string
}

// Set implements pflag.Value.
func (c *choice) Set(s string) error {
	if slices.Contains(c.words, s) {
		c.value = s
		return nil
	}
	return fmt.Errorf("want one of %s", strings.Join(c.words, ", "))
}

// String implements pflag.Value.
func (c *choice) String() string { return c.value }

// Type implements pflag.Value. The help shows it as the value's placeholder.
func (c *choice) Type() string { return strings.Join(c.words, "|") }

var _ pflag.Value = (*duration)(nil)

// duration is a flag value such as 90s, 12h or 7d. A plain number means seconds, as in the HTTP API.
type duration time.Duration

// Set implements pflag.Value.
func (d *duration) Set(text string) error {
	value, err := timespan.Parse(text)
	if err != nil {
		return err
	}
	*d = duration(value)
	return nil
}

// String implements pflag.Value. It omits trailing zero units, giving 1h instead of 1h0m0s.
func (d *duration) String() string {
	if *d == 0 {
		return "0"
	}
	text := time.Duration(*d).String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// Type implements pflag.Value.
func (d *duration) Type() string { return "duration" }

var _ pflag.Value = (*byteSize)(nil)

// byteSize is a flag value for a size such as 64MiB. It is 0 if the flag was not given.
type byteSize int64

// maxByteSize is well below the int64 limit, so that adding to a size does not overflow.
const maxByteSize = 1 << 62

// Set implements pflag.Value.
func (s *byteSize) Set(text string) error {
	n, err := humanize.ParseBytes(text)
	if err != nil || n < 1 || n > maxByteSize {
		return errors.New("want a number of bytes, as in 64MiB")
	}
	*s = byteSize(n)
	return nil
}

// String implements pflag.Value.
func (s *byteSize) String() string {
	if *s == 0 {
		return ""
	}
	return humanize.IBytes(uint64(*s))
}

// Type implements pflag.Value.
func (s *byteSize) Type() string { return "bytes" }

// addConsistency adds the --consistency flag to cmd. After the flags are parsed, the returned function gives
// the matching request options.
func addConsistency(cmd *cobra.Command) func() []client.Option {
	c := &choice{words: []string{string(client.One), string(client.Quorum), string(client.All)}}
	cmd.Flags().Var(c, "consistency",
		"consistency level: how many replicas must respond; one may read stale data (default: quorum)")
	return func() []client.Option {
		if c.value == "" {
			return nil
		}
		return []client.Option{client.WithConsistency(client.Consistency(c.value))}
	}
}

// logFlags holds the flags that configure a node's log.
type logFlags struct{ level, format choice }

// newLogFlags returns log flags with the given default level.
func newLogFlags(level string) *logFlags {
	return &logFlags{
		level:  choice{value: level, words: []string{"trace", "debug", "info", "warn", "error"}},
		format: choice{value: "text", words: []string{"text", "json"}},
	}
}

// logger returns a logger that writes to out with the selected level and format.
func (l *logFlags) logger(out io.Writer) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{
		Name: "thunderdb", Output: out,
		Level:      hclog.LevelFromString(l.level.value),
		JSONFormat: l.format.value == "json",
	})
}
