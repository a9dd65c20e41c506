package server

import (
	"context"
	"fmt"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/task"
)

// follow calls set with a file's contents whenever they change, until ctx is done. held is the contents already
// loaded, and setting names the file in messages. If set fails, the previous contents stay in effect. Otherwise
// the key-value pairs that it returns are logged.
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
