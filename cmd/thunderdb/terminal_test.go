package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// asking returns a command that asks somebody who types what in has.
func asking(ctx context.Context, in io.Reader) (cmd *cobra.Command, out *bytes.Buffer) {
	cmd, out = &cobra.Command{}, &bytes.Buffer{}
	cmd.SetContext(ctx)
	cmd.SetIn(in)
	cmd.SetErr(out)
	return cmd, out
}

// What may lose data is done only when the member's name was typed.
func TestAsk(t *testing.T) {
	t.Parallel()
	for typed, want := range map[string]error{
		"n3\n": nil, " n3 \r\n": nil, "n3": nil, "y\n": errNotConfirmed, "": errNotConfirmed, "n\nn3\n": errNotConfirmed,
	} {
		cmd, out := asking(t.Context(), strings.NewReader(typed))
		if err := ask(cmd, "This may hurt.\n", "n3"); !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", typed, err, want)
		}
		if !strings.HasPrefix(out.String(), "This may hurt.\n\nType \"n3\" to continue: ") {
			t.Errorf("%q", out)
		}
	}
}

// Ctrl-C at the question ends it, though nothing was typed.
func TestAskInterrupted(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	in, typist := io.Pipe()
	defer typist.Close()
	cmd, _ := asking(ctx, in)
	interrupt()
	if err := ask(cmd, "", "n3"); !errors.Is(err, errNotConfirmed) {
		t.Error(err)
	}
}
