package server

import (
	"context"
	"fmt"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/task"
)

// follow has set take what the file of a setting holds whenever that changes, until ctx ends. At
// first that is held. Where set refuses it, what the file held before stays in force. The log has
// the facts that set returns.
func follow(
	ctx context.Context, logger hclog.Logger, setting, file string, held []byte, set func(text []byte) (facts []any, err error),
) {
	task.WatchFile(ctx, file, held, func(text []byte, err error) error {
		var facts []any
		if err == nil {
			facts, err = set(text)
		}
		if err != nil {
			logger.Error("cannot reload the "+setting+" file; the previous contents stay in effect", "file", file, "error", err)
			return fmt.Errorf("%s: %w", setting, err)
		}
		logger.Info("reloaded the "+setting+" file", append(facts, "file", file)...)
		return nil
	})
}
