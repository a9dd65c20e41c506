package service

import (
	"cmp"
	"context"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/service/watch"
)

// CheckWatch returns an error unless a client may watch a key or, if that is empty, a prefix.
func CheckWatch(g *auth.Grant, key, prefix string) error {
	if key != "" {
		return cmp.Or(g.Check(auth.Read), g.CheckKey([]byte(key)))
	}
	return g.CheckListing([]byte(prefix))
}

// WatchChanges starts a watch in a database, which the caller must close.
func (s *Service) WatchChanges(ctx context.Context, g *auth.Grant, db namespace.ID, asked client.WatchOptions) (*watch.Watcher, error) {
	opts, err := watch.NewOptions(asked, s.Key)
	if err = cmp.Or(CheckWatch(g, asked.Key, asked.Prefix), err); err != nil {
		return nil, err
	}
	opts.DB = db
	return s.Watches.Watch(ctx, opts)
}
