package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// errServerTooOld is returned for a server that reports no cluster state.
var errServerTooOld = errors.New("the server runs ThunderDB 0.1.0, which is too old for this command: " +
	"use that version's thunderdb, or stop all nodes and upgrade them together (see docs/reference/older-releases.md)")

// blameOldServer adds errServerTooOld to a command's error if the server did not understand the
// request and turns out to be of that version.
func blameOldServer(cmd *cobra.Command, err error) error {
	if !errors.Is(err, client.ErrNoRoute) && !errors.Is(err, client.ErrMethod) {
		return err
	}
	c, connectErr := newClient(cmd, client.Options{Tries: 1})
	if connectErr != nil {
		return err
	}
	defer c.Close()
	if serverTooOld(cmd.Context(), c) {
		return fmt.Errorf("%w\n%w", err, errServerTooOld)
	}
	return err
}

func serverTooOld(ctx context.Context, c *client.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(3*time.Second))
	defer cancel()
	_, err := fetchStatus(ctx, c)
	return errors.Is(err, errServerTooOld)
}
