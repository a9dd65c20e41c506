package main

import (
	"context"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/backup"
	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/server"
)

// backupFlags are those of serve.
type backupFlags struct {
	target      string
	every, keep time.Duration
}

// schedule returns what they ask for, nil where that is nothing. Whoever runs it says for which node.
func (b *backupFlags) schedule() (*backup.Schedule, error) {
	switch {
	case b.every < time.Minute:
		return nil, fmt.Errorf("--backup-every %s: want at least 1m", b.every)
	case b.keep < 0:
		return nil, fmt.Errorf("--backup-keep %s: want a duration, or 0 to keep all backups", b.keep)
	case b.target == "":
		return nil, nil
	}
	to, err := backup.Open(b.target)
	if err != nil {
		return nil, fmt.Errorf("--backup: %w", err)
	}
	return &backup.Schedule{Target: to, Every: b.every, Keep: b.keep}, nil
}

// runSchedule makes backups through this node's own HTTP, once it is ready.
func runSchedule(ctx context.Context, schedule *backup.Schedule, s *server.Server, cfg *server.Config) {
	schedule.Logger = cfg.Logger.Named("backup")
	schedule.Connect = func() (*client.Client, error) { return connectOwn(s, cfg) }
	if s.AwaitReady(ctx) == nil {
		schedule.Node = s.Name()
		schedule.Run(ctx)
	}
}
